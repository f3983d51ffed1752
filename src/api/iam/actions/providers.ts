/** Operations on OpenID Connect providers, whose tokens can be used to assume roles. */

import { type Provider, providerArn, providerName } from "../../access/identities/identities.ts";
import { isProviderUrl } from "../provider_documents.ts";
import { type Actions, actionsAt, actionsOn, type Subject } from "./action.ts";
import { absent, alreadyExists, describeTags } from "./results.ts";
import { invalid } from "./input.ts";

const ARN = "OpenIDConnectProviderArn";

export const PROVIDER: Subject<Provider> = {
  resourceOf: ({ input }) => input.get(ARN) ?? "*",
  require({ input, identities: { providers } }) {
    const arn = input.requireString(ARN);
    return providers.find((provider) => providerArn(provider) === arn) ??
      absent(`OpenIDConnect Provider for arn ${arn}`);
  },
};

export const PROVIDER_ACTIONS: Actions = {
  ...actionsAt({ resourceOf: ({ input }) => providerArn({ url: input.get("Url") ?? "" }) }, {
    CreateOpenIDConnectProvider({ input, identities: { providers }, nowMs }) {
      const url = input.requireString("Url");
      if (!isProviderUrl(url)) {
        throw invalid("Url must begin with https:// and have no user name, query or fragment.");
      }
      if (providers.some((other) => providerName(other) === providerName({ url }))) {
        throw alreadyExists(`A provider with ${url} already exists.`);
      }
      const audiences = input.list("ClientIDList");
      const thumbprints = input.list("ThumbprintList");
      const provider = { url, createdMs: nowMs, audiences, thumbprints, tags: input.tags() };
      providers.push(provider);
      return { [ARN]: providerArn(provider), Tags: describeTags(provider.tags) };
    },
    ListOpenIDConnectProviders: ({ identities: { providers } }) => ({
      OpenIDConnectProviderList: providers.map((each) => ({ Arn: providerArn(each) })),
    }),
  }),
  ...actionsOn(PROVIDER, {
    GetOpenIDConnectProvider: (provider) => ({
      Url: providerName(provider),
      ClientIDList: provider.audiences,
      ThumbprintList: provider.thumbprints,
      CreateDate: new Date(provider.createdMs),
      Tags: describeTags(provider.tags),
    }),
    DeleteOpenIDConnectProvider(provider, { identities }) {
      identities.providers = identities.providers.filter((other) => other !== provider);
    },
    AddClientIDToOpenIDConnectProvider({ audiences }, { input }) {
      const id = input.requireString("ClientID");
      if (!audiences.includes(id)) audiences.push(id);
    },
    RemoveClientIDFromOpenIDConnectProvider(provider, { input }) {
      const removedId = input.requireString("ClientID");
      provider.audiences = provider.audiences.filter((id) => id !== removedId);
    },
    UpdateOpenIDConnectProviderThumbprint(provider, { input }) {
      provider.thumbprints = input.list("ThumbprintList");
    },
  }),
};

/** Operations on OpenID Connect providers, whose tokens can be used to assume roles. */

import { S3Error } from "../../../base/errors.ts";
import {
  type Identities,
  type Provider,
  providerArn,
  providerName,
} from "../../access/identities/identities.ts";
import { isProviderUrl } from "../provider_documents.ts";
import {
  type ActionCall,
  type Actions,
  change,
  read,
  type ResourceOf,
  type Result,
} from "./action.ts";
import { absent, describeTags } from "./entities.ts";
import { type Input, invalid, listOf, requireString, tagsOf } from "./input.ts";

const ARN = "OpenIDConnectProviderArn";

const providerResource: ResourceOf = ({ input }) => input.get(ARN) ?? "*";

const newResource: ResourceOf = ({ input }) => providerArn({ url: input.get("Url") ?? "" });

export const PROVIDER_ACTIONS: Actions = {
  CreateOpenIDConnectProvider: change(newResource, createProvider),
  GetOpenIDConnectProvider: read(providerResource, getProvider),
  ListOpenIDConnectProviders: read(newResource, listProviders),
  DeleteOpenIDConnectProvider: change(providerResource, deleteProvider),
  AddClientIDToOpenIDConnectProvider: change(providerResource, addClientId),
  RemoveClientIDFromOpenIDConnectProvider: change(providerResource, removeClientId),
  UpdateOpenIDConnectProviderThumbprint: change(providerResource, updateThumbprints),
};

/** Returns the provider that the request names. Throws NoSuchEntity. */
export function requireProvider({ providers }: Identities, input: Input): Provider {
  const arn = requireString(input, ARN);
  return providers.find((provider) => providerArn(provider) === arn) ??
    absent(`OpenIDConnect Provider for arn ${arn}`);
}

function createProvider({ input, identities, nowMs }: ActionCall): Result {
  const url = requireString(input, "Url");
  if (!isProviderUrl(url)) {
    throw invalid("Url must begin with https:// and have no user name, query or fragment.");
  }
  const name = providerName({ url });
  if (identities.providers.some((other) => providerName(other) === name)) {
    throw new S3Error("EntityAlreadyExists", { message: `A provider with ${url} already exists.` });
  }
  const provider: Provider = {
    url,
    createdMs: nowMs,
    audiences: [...listOf(input, "ClientIDList")],
    thumbprints: [...listOf(input, "ThumbprintList")],
    tags: tagsOf(input),
  };
  identities.providers.push(provider);
  return { [ARN]: providerArn(provider), Tags: describeTags(provider.tags) };
}

function getProvider({ input, identities }: ActionCall): Result {
  const provider = requireProvider(identities, input);
  return {
    Url: providerName(provider),
    ClientIDList: provider.audiences,
    ThumbprintList: provider.thumbprints,
    CreateDate: new Date(provider.createdMs),
    Tags: describeTags(provider.tags),
  };
}

function listProviders({ identities: { providers } }: ActionCall): Result {
  return { OpenIDConnectProviderList: providers.map((each) => ({ Arn: providerArn(each) })) };
}

function deleteProvider({ input, identities }: ActionCall): void {
  const provider = requireProvider(identities, input);
  identities.providers = identities.providers.filter((other) => other !== provider);
}

function addClientId({ input, identities }: ActionCall): void {
  const { audiences } = requireProvider(identities, input);
  const id = requireString(input, "ClientID");
  if (!audiences.includes(id)) audiences.push(id);
}

function removeClientId({ input, identities }: ActionCall): void {
  const provider = requireProvider(identities, input);
  const removedId = requireString(input, "ClientID");
  provider.audiences = provider.audiences.filter((id) => id !== removedId);
}

function updateThumbprints({ input, identities }: ActionCall): void {
  requireProvider(identities, input).thumbprints = [...listOf(input, "ThumbprintList")];
}

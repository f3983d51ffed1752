/** The application shell: sign-in state, navigation, routing and the upload panel. */

import { useEffect, useState } from "preact/hooks";
import { Client } from "../api/client.ts";
import { SERVER } from "../api/server.ts";
import {
  endSession,
  findSession,
  saveSession,
  type Session,
  watchSession,
} from "../api/session.ts";
import { isCallback } from "../api/sign_on.ts";
import { Button } from "../parts/button.tsx";
import { ClientContext } from "../parts/client_context.ts";
import { Icon, type IconName } from "../parts/icon.tsx";
import { lazy } from "../parts/states.tsx";
import { Notices } from "../parts/notices.tsx";
import { linkTo, type PageName, type Route, useRoute } from "../parts/route.ts";
import { ConflictDialog } from "../uploads/conflict_dialog.tsx";
import { UploadPanel } from "../uploads/upload_panel.tsx";
import { BucketsPage } from "./buckets_page.tsx";
import { ObjectsPage } from "./objects/objects_page.tsx";
import { SettingsPage } from "./settings/settings_page.tsx";
import { SignIn } from "./sign_in.tsx";
import { StatusBanner } from "./status_banner.tsx";

const StatusPage = lazy(async () => (await import("./status/status_page.tsx")).StatusPage);
const CachesPage = lazy(async () => (await import("./caches/caches_page.tsx")).CachesPage);
const CachePage = lazy(async () => (await import("./caches/cache_page.tsx")).CachePage);
const IamPage = lazy(async () => (await import("./users/iam_page.tsx")).IamPage);
const OwnKeysPage = lazy(async () => (await import("./users/own_keys_page.tsx")).OwnKeysPage);
const ReplicationPage = lazy(async () =>
  (await import("./replication/replication_page.tsx")).ReplicationPage
);

/** The navigation link that is current on each screen that has no link of its own. */
const SECTIONS: Partial<Record<Route["page"], PageName>> = {
  objects: "buckets",
  settings: "buckets",
  cache: "caches",
  groups: "users",
  policies: "users",
};

export function App() {
  const [client, setClient] = useState(() => {
    const session = isCallback() ? undefined : findSession();
    return session && new Client(session);
  });
  const signIn = (session: Session) => {
    saveSession(session);
    setClient(new Client(session));
  };
  useEffect(() => client && watchSession(client.session), [client]);
  return (
    <>
      {client === undefined ? <SignIn onSignIn={signIn} /> : (
        <ClientContext.Provider value={client}>
          <Frame
            user={client.session.signOn?.user ?? client.session.accessKeyId}
            onSignOut={() => endSession(client.session, "signedOut")}
          />
          <UploadPanel />
          <ConflictDialog />
        </ClientContext.Provider>
      )}
      <Notices />
    </>
  );
}

function Frame(
  { user, onSignOut }: { readonly user: string; readonly onSignOut: () => void },
) {
  const route = useRoute();
  useEffect(() => {
    document.title = titleOf(route);
  }, [route]);
  return (
    <div class="frame">
      <nav aria-label="Console">
        <a class="brand" href={linkTo({ page: "buckets" })} title={`zs3 ${SERVER.version}`}>
          <img src={import.meta.resolve("./icon.svg")} alt="" />zs3
        </a>
        <NavLink page="buckets" icon="bucket" text="Buckets" route={route} />
        <NavLink page="caches" icon="cache" text="Caches" route={route} />
        <NavLink page="status" icon="status" text="Status" route={route} />
        <NavLink page="users" icon="users" text="Users" route={route} />
        <NavLink page="replication" icon="copy" text="Replication" route={route} />
        <NavLink page="keys" icon="key" text="My keys" route={route} />
        <span class="user">
          <span title={`Signed in as ${user}`}>{user}</span>
          <Button icon="signOut" label="Sign out" onPress={onSignOut} />
        </span>
      </nav>
      <main>
        {/* The status screen lists all problems itself. */}
        {route.page !== "status" && <StatusBanner />}
        <Page route={route} />
      </main>
    </div>
  );
}

interface NavLinkProps {
  readonly page: PageName;
  readonly icon: IconName;
  readonly text: string;
  readonly route: Route;
}

function NavLink({ page, icon, text, route }: NavLinkProps) {
  const isHere = page === (SECTIONS[route.page] ?? route.page);
  return (
    <a href={linkTo({ page })} aria-current={isHere ? "page" : undefined}>
      <Icon name={icon} />
      {text}
    </a>
  );
}

function Page({ route }: { readonly route: Route }) {
  switch (route.page) {
    case "buckets":
      return <BucketsPage />;
    case "objects": {
      const { bucket, prefix, key: openKey, at } = route;
      return (
        <ObjectsPage
          key={linkTo({ page: "objects", bucket, prefix, at })}
          {...{ bucket, prefix, openKey, at }}
        />
      );
    }
    case "settings":
      return <SettingsPage key={route.bucket} bucket={route.bucket} />;
    case "caches":
      return <CachesPage />;
    case "cache":
      return <CachePage key={route.bucket} bucket={route.bucket} />;
    case "status":
      return <StatusPage />;
    case "users":
    case "groups":
    case "policies":
      return <IamPage page={route.page} />;
    case "replication":
      return <ReplicationPage />;
    case "keys":
      return <OwnKeysPage />;
  }
}

function titleOf(route: Route): string {
  switch (route.page) {
    case "objects":
      return `${route.bucket}/${route.prefix} · zs3`;
    case "settings":
      return `${route.bucket}: settings · zs3`;
    case "cache":
      return `${route.bucket}: cache · zs3`;
    default:
      return `${route.page[0]?.toUpperCase()}${route.page.slice(1)} · zs3`;
  }
}

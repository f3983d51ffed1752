/** The application shell: sign-in state, navigation, routing and the upload panel. */

import { useEffect, useState } from "preact/hooks";
import { client } from "../api/client.ts";
import { SERVER } from "../api/server.ts";
import { findSession, keyOf, saveSession, type Session, watchSession } from "../api/session.ts";
import { signOut } from "../api/sign_in.ts";
import { isCallback } from "../api/sign_on.ts";
import { Button } from "../parts/button.tsx";
import { DialogButton } from "../parts/dialog.tsx";
import { capitalize } from "../parts/format.ts";
import { Icon } from "../parts/icon.tsx";
import { lazy, Loading } from "../parts/states.tsx";
import { Notices } from "../parts/notices.tsx";
import { Permissions, readPermissions, usePermissions } from "../parts/permissions.ts";
import { useLoad } from "../parts/use_load.ts";
import { linkTo, type PageName, type Route, useRoute } from "../parts/route.ts";
import { ConflictDialog } from "../uploads/conflict_dialog.tsx";
import { UploadPanel } from "../uploads/upload_panel.tsx";
import { BucketsPage } from "./buckets_page.tsx";
import { ObjectsPage } from "./objects/objects_page.tsx";
import { JobBanners } from "./job_banners.tsx";
import { SignIn, type SignInProps } from "./sign_in.tsx";
import { StatusBanner } from "./status_banner.tsx";

const SettingsPage = lazy(async () => (await import("./settings/settings_page.tsx")).SettingsPage);
const StatusPage = lazy(async () => (await import("./status/status_page.tsx")).StatusPage);
const RequestsPage = lazy(async () => (await import("./status/requests_page.tsx")).RequestsPage);
const CachesPage = lazy(async () => (await import("./caches/caches_page.tsx")).CachesPage);
const CachePage = lazy(async () => (await import("./caches/cache_page.tsx")).CachePage);
const IamPage = lazy(async () => (await import("./users/iam_page.tsx")).IamPage);
const OwnKeysPage = lazy(async () => (await import("./users/own_keys_page.tsx")).OwnKeysPage);
const ReplicationPage = lazy(async () =>
  (await import("./replication/replication_page.tsx")).ReplicationPage
);
const ChangePasswordDialog = lazy(async () =>
  (await import("./password_dialogs.tsx")).ChangePasswordDialog
);

/** Each link has its screen, icon and text, and the permission without which it is hidden. */
const LINKS = [
  ["buckets", "bucket", "Buckets", undefined],
  ["caches", "cache", "Caches", "reports"],
  ["status", "status", "Status", "reports"],
  ["requests", "requests", "Requests", "reports"],
  ["users", "users", "Users", "users"],
  ["replication", "copy", "Replication", "reports"],
  ["keys", "key", "My keys", "ownKeys"],
] as const;

/** The navigation link that is current on each screen that has no link of its own. */
const SECTIONS: Partial<Record<Route["page"], PageName>> = {
  objects: "buckets",
  settings: "buckets",
  cache: "caches",
  groups: "users",
  policies: "users",
};

export function App() {
  const [session, setSession] = useState(() => {
    const saved = isCallback() ? undefined : findSession();
    if (saved !== undefined) client.signIn(saved);
    return saved;
  });
  const signIn = (session: Session) => {
    saveSession(session);
    client.signIn(session);
    setSession(session);
  };
  useEffect(() => session && watchSession(session), [session]);
  return (
    <>
      {session === undefined ? <SignIn onSignIn={signIn} /> : <SignedIn onSignIn={signIn} />}
      <Notices />
    </>
  );
}

function SignedIn({ onSignIn }: SignInProps) {
  const { value: permissions } = useLoad(readPermissions, []);
  if (permissions === undefined) return <Loading />;
  return (
    <Permissions.Provider value={permissions}>
      <Frame onSignIn={onSignIn} />
      <ConflictDialog />
    </Permissions.Provider>
  );
}

function Frame({ onSignIn }: SignInProps) {
  const may = usePermissions();
  const { session } = client;
  const user = session.signOn?.user ?? keyOf(session);
  const route = useRoute();
  const here = SECTIONS[route.page] ?? route.page;
  useEffect(() => {
    document.title = `${titleOf(route)} · zs3`;
  }, [route]);
  return (
    <div class="frame">
      <nav aria-label="Console">
        <a class="brand" href={linkTo({ page: "buckets" })} title={`zs3 ${SERVER.version}`}>
          <img src={import.meta.resolve("./icon.svg")} alt="" />zs3
        </a>
        {LINKS.filter(([, , , need]) => need === undefined || may[need]).map((
          [page, icon, text],
        ) => (
          <a key={page} href={linkTo({ page })} aria-current={page === here ? "page" : undefined}>
            <Icon name={icon} />
            <span>{text}</span>
          </a>
        ))}
        <span class="user">
          <span title={`Signed in as ${user}`}>{user}</span>
          {session.maySetPassword && (
            <DialogButton
              icon="lock"
              label="Change password"
              dialog={<ChangePasswordDialog onSignIn={onSignIn} />}
            />
          )}
          <Button icon="signOut" label="Sign out" onPress={signOut} />
        </span>
      </nav>
      <main>
        {/* The status screen lists all problems itself. */}
        {may.reports && route.page !== "status" && <StatusBanner />}
        <JobBanners />
        <Page route={route} />
      </main>
      <UploadPanel />
    </div>
  );
}

function Page({ route }: { readonly route: Route }) {
  switch (route.page) {
    case "buckets":
      return <BucketsPage />;
    case "objects": {
      const { key: openKey, ...folder } = route;
      return <ObjectsPage key={linkTo(folder)} {...folder} openKey={openKey} />;
    }
    case "settings":
      return <SettingsPage key={route.bucket} bucket={route.bucket} />;
    case "caches":
      return <CachesPage />;
    case "cache":
      return <CachePage key={route.bucket} bucket={route.bucket} />;
    case "status":
      return <StatusPage />;
    case "requests":
      return <RequestsPage />;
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
  if (route.page === "objects") return `${route.bucket}/${route.prefix}`;
  if ("bucket" in route) return `${route.bucket}: ${route.page}`;
  return capitalize(route.page);
}

/** The entry point of the web console, a single-page S3 client that uses the user's credentials. */

import { render } from "preact";
import { App } from "./pages/app.tsx";
import { keepFocus } from "./parts/focus.ts";

keepFocus();
render(<App />, document.body);

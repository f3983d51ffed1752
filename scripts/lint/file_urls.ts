/**
 * A `deno lint` plugin that forbids converting between file URLs and paths by hand. A URL's
 * `pathname` is percent-encoded, and on Windows it starts with a slash before the drive letter.
 */

const USE_FILE_URL_TO_PATH = "the pathname of a file URL is not a path; use fileURLToPath";
const USE_PATH_TO_FILE_URL = "a path is not part of a URL until it is encoded; use pathToFileURL";

/** Source text that evaluates to a file URL, or resolves a URL against one. */
const FILE_URL = /\bimport\.meta\b|\bDeno\.mainModule\b|\bpathToFileURL\b|["'`]file:/;
/** A module-level constant. Those that hold a URL object locate files of the repository. */
const CONSTANT = /^[A-Z][A-Z0-9_]+$/;

const plugin: Deno.lint.Plugin = {
  name: "paths",
  rules: {
    "file-urls": {
      create(context) {
        // Lint rules have no type information, so variables are tracked by name within a file.
        const variables = new Set<string>();
        const isFileUrl = (node: Deno.lint.Node): boolean => {
          if (node.type === "Identifier") {
            return variables.has(node.name) || CONSTANT.test(node.name);
          }
          if (node.type === "NewExpression" && node.arguments[1]?.type === "Identifier") {
            return isFileUrl(node.arguments[1]);
          }
          return FILE_URL.test(context.sourceCode.getText(node));
        };
        return {
          VariableDeclarator({ id, init }) {
            if (init === null) return;
            if (id.type === "Identifier") {
              if (isFileUrl(init)) variables.add(id.name);
              else variables.delete(id.name);
            } else if (isFileUrl(init) && /\bpathname\b/.test(context.sourceCode.getText(id))) {
              context.report({ node: id, message: USE_FILE_URL_TO_PATH });
            }
          },
          // `string | URL` is the type of a path in Deno's file functions.
          'BinaryExpression[operator="instanceof"][right.name="URL"]'(
            { left }: Deno.lint.BinaryExpression,
          ) {
            if (left.type === "Identifier") variables.add(left.name);
          },
          'MemberExpression[property.name="pathname"]'(node: Deno.lint.MemberExpression) {
            if (isFileUrl(node.object)) context.report({ node, message: USE_FILE_URL_TO_PATH });
          },
          TemplateLiteral(node) {
            if (!/^`file:\/*\$\{/.test(context.sourceCode.getText(node))) return;
            context.report({ node, message: USE_PATH_TO_FILE_URL });
          },
        };
      },
    },
  },
};
export default plugin;

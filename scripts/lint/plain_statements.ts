/** A `deno lint` plugin that forbids three idioms that save a line at the reader's expense. */

const plugin: Deno.lint.Plugin = {
  name: "plain",
  rules: {
    "no-paired-variables": {
      create(context) {
        return {
          VariableDeclarator(node) {
            if (findPairs(node.id, node.init) === undefined) return;
            context.report({ node, message: "write one declaration for each variable" });
          },
          AssignmentExpression(node) {
            const pairs = findPairs(node.left, node.right);
            if (pairs === undefined || isSwap(pairs, context.sourceCode)) return;
            context.report({ node, message: "write one assignment for each variable" });
          },
        };
      },
    },
    "no-literal-spread": {
      create(context) {
        return {
          "ObjectExpression > SpreadElement"(node: Deno.lint.SpreadElement) {
            if (node.argument.type !== "ObjectExpression") return;
            context.report({ node, message: "write the properties without a spread" });
          },
        };
      },
    },
    "no-return-void": {
      create(context) {
        return {
          ReturnStatement(node) {
            const { argument } = node;
            if (argument?.type !== "UnaryExpression" || argument.operator !== "void") return;
            context.report({ node, message: "write the call and the return as two statements" });
          },
        };
      },
    },
  },
};
export default plugin;

/** A variable and the value that it receives. */
type Pair = readonly [target: Deno.lint.Node, value: Deno.lint.Node];

/** Returns the pairs of `[a, b] = [x, y]`, or undefined if either side has another shape. */
function findPairs(left: Deno.lint.Node, right: Deno.lint.Node | null): Pair[] | undefined {
  if (left.type !== "ArrayPattern" || right?.type !== "ArrayExpression") return undefined;
  const pairs: Pair[] = [];
  for (const [index, value] of right.elements.entries()) {
    const target = left.elements[index];
    if (!target || target.type === "RestElement" || value.type === "SpreadElement") {
      return undefined;
    }
    pairs.push([target, value]);
  }
  return pairs;
}

/** Returns whether a value mentions a variable that an earlier pair assigns. */
function isSwap(pairs: readonly Pair[], source: Deno.lint.SourceCode): boolean {
  return pairs.some(([target], index) => {
    const name = new RegExp(`(?<![\\w$.#])${RegExp.escape(source.getText(target))}(?![\\w$])`);
    return pairs.slice(index + 1).some(([, value]) => name.test(source.getText(value)));
  });
}

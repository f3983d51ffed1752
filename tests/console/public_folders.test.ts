/** Tests which statements the console removes when a folder or a bucket becomes private. */

import { assertEquals } from "@std/assert";
import {
  findPublicParent,
  withPublicFolder,
  withPublicLevel,
} from "../../src/console/app/forms/public_folders.ts";

const ARN = "arn:aws:s3:::photos";
const ANN = "arn:aws:iam:::user/ann";
const grant = (Action, Resource, more = {}) => ({
  Effect: "Allow",
  Principal: { AWS: ["*"] },
  Action,
  Resource,
  ...more,
});
const listing = (...prefixes) =>
  grant("s3:ListBucket", [ARN], { Condition: { StringEquals: { "s3:prefix": prefixes } } });
const policyOf = (...Statement) => JSON.stringify({ Version: "2012-10-17", Id: "x", Statement });

Deno.test("a private folder loses its listing, its uploads and its subfolders", () => {
  const before = policyOf(
    listing("trip", "trip/day/", "tripod/"),
    grant("s3:GetObject", [`${ARN}/trip*`, `${ARN}/trip/day/*`, `${ARN}/tripod/*`]),
    grant("s3:PutObject", `${ARN}/trip/*`, { Principal: { AWS: ["*", ANN] } }),
  );
  assertEquals(
    withPublicFolder(before, "photos", "trip/", false),
    policyOf(
      listing("tripod/"),
      grant("s3:GetObject", [`${ARN}/tripod/*`]),
      grant("s3:PutObject", `${ARN}/trip/*`, { Principal: { AWS: [ANN] } }),
    ),
  );
});

Deno.test("a private bucket keeps its denials and its grants to users", () => {
  const kept = [
    grant("s3:DeleteObject", `${ARN}/*`, { Effect: "Deny" }),
    grant("s3:*", `${ARN}/*`, { Condition: { StringEquals: { "aws:username": "ann" } } }),
  ];
  const before = policyOf(listing("trip/"), ...kept, grant("s3:GetObject", `${ARN}/trip/*`));
  assertEquals(withPublicLevel(before, "photos", "private"), policyOf(...kept));
});

Deno.test("a private bucket's root loses every public statement", () => {
  const before = policyOf(listing("trip/"), grant("s3:GetObject", `${ARN}/*`));
  assertEquals(withPublicFolder(before, "photos", "", false), "");
});

Deno.test("the public parent of a folder is the outermost one", () => {
  const parentOf = (prefix, ...patterns) => {
    const policy = policyOf(grant("s3:GetObject", patterns.map((it) => `${ARN}/${it}`)));
    return findPublicParent(policy, "photos", prefix);
  };
  assertEquals(parentOf("a/b/c/", "a/b/*", "a/*", "x/*"), "a/");
  assertEquals(parentOf("trips/b/", "trip*"), "trips/");
  assertEquals(parentOf("a/", "*"), "");
  assertEquals(parentOf("a/", "a/*", "a*", "a/b/*"), undefined);
});

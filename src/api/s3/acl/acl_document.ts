/** Access control lists in XML: https://docs.aws.amazon.com/AmazonS3/latest/API/API_AccessControlPolicy.html */

import { S3Error } from "../../../base/errors.ts";
import { ownerElement } from "../buckets/bucket.ts";
import { group, leaf, type Xml, xmlDocument } from "../../protocol/xml.ts";
import {
  allowChildren,
  childrenNamed,
  findChild,
  findText,
  parseXml,
  type XmlElement,
} from "../../protocol/xml_reader.ts";
import { checkCount, checkGroup, emailGrantee } from "../../protocol/headers/acl_headers.ts";
import { type Grant, GROUPS, PERMISSIONS, storedGrants } from "../../protocol/headers/grants.ts";

const XSI = 'xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type=';

export function aclDocument(owner: string | undefined, grants: readonly Grant[]): Xml {
  return xmlDocument("AccessControlPolicy", [
    ownerElement("Owner", owner),
    group(
      "AccessControlList",
      grants.map(({ grantee, permission }) =>
        group("Grant", [granteeElement(grantee), leaf("Permission", permission)])
      ),
    ),
  ]);
}

/**
 * Parses an AccessControlPolicy into the stored form. Throws AccessDenied if it names a different
 * owner, and MalformedACLError or a more specific error for invalid grants.
 */
export function parseAclDocument(bytes: Uint8Array, owner: string | undefined): string {
  const root = parseXml(bytes, "AccessControlPolicy");
  allowChildren(root, ["Owner", "AccessControlList"]);
  const named = findChild(root, "Owner");
  const list = findChild(root, "AccessControlList");
  if (named === undefined || list === undefined) throw malformedAcl();
  if ((findText(named, "ID") ?? "") !== (owner ?? "")) {
    throw new S3Error("AccessDenied", { message: "An ACL cannot change the owner." });
  }
  const grants = childrenNamed(list, "Grant").map(parseGrant);
  return storedGrants(checkCount(grants));
}

function granteeElement(grantee: string): Xml {
  return GROUPS.includes(grantee)
    ? group("Grantee", [leaf("URI", grantee)], `${XSI}"Group"`)
    : group(
      "Grantee",
      [leaf("ID", grantee), leaf("DisplayName", grantee)],
      `${XSI}"CanonicalUser"`,
    );
}

function parseGrant(element: XmlElement): Grant {
  allowChildren(element, ["Grantee", "Permission"]);
  const grantee = findChild(element, "Grantee");
  const permission = PERMISSIONS.find((name) => name === findText(element, "Permission")?.trim());
  if (grantee === undefined || permission === undefined) throw malformedAcl();
  return { grantee: parseGrantee(grantee), permission };
}

function parseGrantee(element: XmlElement): string {
  allowChildren(element, ["ID", "DisplayName", "URI", "EmailAddress"]);
  if (findChild(element, "EmailAddress") !== undefined) throw emailGrantee();
  const [id, uri] = [findText(element, "ID"), findText(element, "URI")];
  if ((id === undefined) === (uri === undefined)) throw malformedAcl();
  return uri === undefined ? (id ?? "").trim() : checkGroup(uri.trim());
}

function malformedAcl(): S3Error {
  return new S3Error("MalformedACLError");
}

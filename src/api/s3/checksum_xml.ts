/** Checksums in XML: elements such as ChecksumCRC32 or ChecksumSHA256, with a base64 value. */

import type { PayloadChecksum } from "../auth/body/payload.ts";
import {
  CHECKSUM_ALGORITHMS,
  type ChecksumAlgorithm,
  isChecksumValue,
} from "../../base/hashes/checksum.ts";
import { S3Error } from "../../base/errors.ts";
import { leaf, type Xml } from "../protocol/xml.ts";
import { findText, type XmlElement } from "../protocol/xml_reader.ts";

const ALGORITHM_OF_ELEMENT: ReadonlyMap<string, ChecksumAlgorithm> = new Map(
  CHECKSUM_ALGORITHMS.map((algorithm) => [elementName(algorithm), algorithm]),
);

/** The names of all checksum elements. */
export const CHECKSUM_ELEMENTS: readonly string[] = [...ALGORITHM_OF_ELEMENT.keys()];

/** Returns the checksum's element, or no element for undefined. */
export function checksumLeaves(checksum: PayloadChecksum | undefined): Xml[] {
  return checksum === undefined ? [] : [leaf(elementName(checksum.algorithm), checksum.value)];
}

/**
 * Returns the checksum among the element's children, if any. Throws InvalidArgument for an invalid
 * value or for more than one checksum.
 */
export function findChecksum(element: XmlElement): PayloadChecksum | undefined {
  const found = element.children.flatMap(({ name }) => {
    const algorithm = ALGORITHM_OF_ELEMENT.get(name);
    const value = algorithm === undefined ? undefined : findText(element, name)?.trim();
    return algorithm === undefined || value === undefined ? [] : [{ algorithm, value }];
  });
  const [checksum] = found;
  const isValid = found.every(({ algorithm, value }) => isChecksumValue(algorithm, value));
  if (found.length <= 1 && isValid) return checksum;
  throw new S3Error("InvalidArgument", {
    message: "Invalid Base64 or multiple checksums present in request",
    details: {
      ArgumentName: "Checksum",
      ArgumentValue: found.map(({ algorithm, value }) => `${algorithm}:${value};`).join(""),
    },
  });
}

function elementName(algorithm: ChecksumAlgorithm): string {
  return `Checksum${algorithm}`;
}

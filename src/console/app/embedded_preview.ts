/**
 * Finds the preview that cameras and phones store in the Exif segment of a JPEG file. HEIC files
 * are not read: their preview is an HEVC image, which needs the same decoder as the photo.
 */

import { decode } from "tiff";

export interface EmbeddedPreview {
  readonly jpeg: Uint8Array<ArrayBuffer>;
  /** The photo's Exif orientation, from 1 to 8, which also applies to the preview. */
  readonly orientation: number;
  /** The photo's width divided by its height, before the orientation is applied. */
  readonly aspectRatio: number;
}

const EXIF_MARKER = 0xffe1;
const EXIF_HEADER = "Exif\0\0";
/** The markers of the baseline, extended and progressive frame headers. */
const FRAME_MARKERS = [0xffc0, 0xffc1, 0xffc2];
/** The bytes of a frame header up to the end of its width. */
const FRAME_BYTES = 9;
const TAGS = { orientation: 0x112, offset: 0x201, length: 0x202, width: 0xa002, height: 0xa003 };

/** Returns the preview in the first bytes of a file, unless it is missing or damaged. */
export function findEmbeddedPreview(head: ArrayBuffer): EmbeddedPreview | undefined {
  const { exif, frameRatio } = readSegments(head);
  if (exif === undefined) return undefined;
  try {
    const [photo, preview] = decode(exif, { ignoreImageData: true, pages: [0, 1] });
    const jpeg = new Uint8Array(exif, preview?.get(TAGS.offset), preview?.get(TAGS.length));
    // Editors may leave the Exif size outdated, but the frame header can lie beyond `head`.
    const aspectRatio = frameRatio ?? photo?.exif?.get(TAGS.width) / photo?.exif?.get(TAGS.height);
    if (!isComplete(jpeg) || !(aspectRatio > 0)) return undefined;
    return { jpeg, aspectRatio, orientation: photo?.get(TAGS.orientation) ?? 1 };
  } catch {
    return undefined; // The preview's directory is missing, or an offset is out of bounds.
  }
}

function readSegments(head: ArrayBuffer): { exif: ArrayBuffer | undefined; frameRatio?: number } {
  const view = new DataView(head);
  let exif: ArrayBuffer | undefined;
  for (let at = 2; at + FRAME_BYTES <= head.byteLength && view.getUint8(at) === 0xff;) {
    const marker = view.getUint16(at);
    const end = at + 2 + view.getUint16(at + 2);
    if (FRAME_MARKERS.includes(marker)) {
      return { exif, frameRatio: view.getUint16(at + 7) / view.getUint16(at + 5) };
    }
    const start = at + 4 + EXIF_HEADER.length;
    const header = new TextDecoder().decode(head.slice(at + 4, start));
    if (marker === EXIF_MARKER && header === EXIF_HEADER) exif ??= head.slice(start, end);
    at = end;
  }
  return { exif };
}

/** Checks for the start and end markers, because a browser may decode half of a truncated JPEG. */
function isComplete(jpeg: Uint8Array): boolean {
  return jpeg[0] === 0xff && jpeg[1] === 0xd8 &&
    jpeg.findLastIndex((byte, at) => byte === 0xd9 && jpeg[at - 1] === 0xff) > 0;
}

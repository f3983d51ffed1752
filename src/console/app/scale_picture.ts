/**
 * The worker that turns a picture into a thumbnail. On the main thread, scaling would interrupt
 * scrolling. It replies on the message's port, with null if the source has no usable picture.
 */

import { findEmbeddedPreview } from "./embedded_preview.ts";

/** A whole picture file, the first bytes of a JPEG file, or a frame of a video. */
export type Source =
  | { readonly kind: "file" | "head"; readonly data: ArrayBuffer }
  | { readonly kind: "frame"; readonly data: ImageBitmap };

export interface Scaled {
  /** The JPEG file in Base64, which the page can store synchronously while it unloads. */
  readonly base64: string;
  /** Whether the whole file would give a visibly sharper thumbnail. */
  readonly isBlurred: boolean;
}

/** The side of a thumbnail, which is about twice that of a tile. */
const SIDE_PIXELS = 360;
/** The shorter side of a sharp preview. One of 512 pixels has 288 in the format 16:9. */
const SHARP_PIXELS_MIN = 280;
/** The share by which a preview's sides may differ from the photo's shape, due to rounding. */
const SHAPE_TOLERANCE = 0.03;
/** The highest channel value in a black bar, which allows for compression artifacts. */
const BLACK_MAX = 32;
/** The clockwise quarter turns of the Exif orientations 1 to 8, which follow any mirroring. */
const TURNS = [0, 0, 2, 2, 3, 1, 1, 3];
const MIRRORED = [2, 4, 5, 7];

addEventListener("message", async ({ data, ports: [port] }: MessageEvent<Source>) => {
  port?.postMessage(await scale(data).catch(() => null));
  port?.close();
});

async function scale({ kind, data }: Source): Promise<Scaled | null> {
  if (kind === "head") return await scalePreview(data);
  const picture = kind === "frame" ? data : await createImageBitmap(new Blob([data]));
  const square = await cropSquare(picture, Math.min(picture.width, picture.height));
  return { base64: await encode(square), isBlurred: false };
}

async function scalePreview(head: ArrayBuffer): Promise<Scaled | null> {
  const preview = findEmbeddedPreview(head);
  if (preview === undefined) return null;
  const picture = await createImageBitmap(new Blob([preview.jpeg]));
  const width = Math.min(picture.width, picture.height * preview.aspectRatio);
  const height = width / preview.aspectRatio;
  if (!fits(picture, width, height)) {
    picture.close();
    return null;
  }
  const side = Math.min(width, height) - 2; // The outermost pixels can blend into a black bar.
  const base64 = await encode(await cropSquare(picture, side), preview.orientation);
  return { base64, isBlurred: side < SHARP_PIXELS_MIN };
}

/**
 * Returns whether a preview shows nothing outside the centered area that has the photo's shape.
 * Cameras pad previews with black bars. Other content means that the photo was cropped or rotated.
 */
function fits(preview: ImageBitmap, width: number, height: number): boolean {
  if (width * height >= (1 - SHAPE_TOLERANCE) * preview.width * preview.height) return true;
  const context = createContext(preview.width, preview.height);
  context.drawImage(preview, 0, 0);
  const left = (preview.width - width) / 2;
  const top = (preview.height - height) / 2;
  context.clearRect(left - 2, top - 2, width + 4, height + 4);
  return context.getImageData(0, 0, preview.width, preview.height).data
    .every((value, at) => at % 4 === 3 || value <= BLACK_MAX);
}

/** Scales without a canvas, which would retain the whole picture until a garbage collection. */
function cropSquare(picture: ImageBitmap, side: number): Promise<ImageBitmap> {
  const { width, height } = picture;
  return createImageBitmap(picture, (width - side) / 2, (height - side) / 2, side, side, {
    resizeWidth: SIDE_PIXELS,
    resizeHeight: SIDE_PIXELS,
    resizeQuality: "medium",
  }).finally(() => picture.close());
}

async function encode(square: ImageBitmap, orientation = 1): Promise<string> {
  const context = createContext(SIDE_PIXELS, SIDE_PIXELS);
  const center = SIDE_PIXELS / 2;
  context.fillStyle = "white"; // JPEG has no transparency.
  context.fillRect(0, 0, SIDE_PIXELS, SIDE_PIXELS);
  context.translate(center, center);
  context.rotate((TURNS[orientation - 1] ?? 0) * Math.PI / 2);
  if (MIRRORED.includes(orientation)) context.scale(-1, 1);
  context.drawImage(square, -center, -center, SIDE_PIXELS, SIDE_PIXELS);
  square.close();
  const jpeg = await context.canvas.convertToBlob({ type: "image/jpeg", quality: 0.8 });
  const bytes = new Uint8Array(await jpeg.arrayBuffer());
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
}

function createContext(width: number, height: number): OffscreenCanvasRenderingContext2D {
  const context = new OffscreenCanvas(width, height).getContext("2d");
  if (context === null) throw new Error("the browser has no canvas");
  return context;
}

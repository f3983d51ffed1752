/**
 * Previews an object. Images, media and PDFs load from the S3 origin, so their content cannot
 * access the console. Text is rendered as plain text.
 */

import { useState } from "preact/hooks";
import { client } from "../../api/client.ts";
import { contentRequest, type Entry, UNCACHED } from "../../api/objects.ts";
import { SERVER } from "../../api/server.ts";
import { LinkButton } from "../../parts/button.tsx";
import { formatBytes } from "../../parts/format.ts";
import { Icon } from "../../parts/icon.tsx";
import { Fault } from "../../parts/states.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { findKind } from "./file_kinds.ts";
import { isUndecodable, recordDecoding, recordImageError } from "./undecodable.ts";

export interface PreviewProps {
  readonly bucket: string;
  readonly object: Entry & { readonly type?: string };
}

const TEXT_BYTES_MAX = 256 * 1024;

export function Preview(props: PreviewProps) {
  const { bucket, object, object: { key: objectKey, stateId, type = "", sizeBytes } } = props;
  const [hasFailed, setFailed] = useState(false);
  // An `img` element can show some pictures for which no thumbnail could be made.
  const [isSkipped, setSkipped] = useState(() => isUndecodable(bucket, object));
  const kind = sizeBytes === 0 ? undefined : findPreviewKind(objectKey, type);
  const query = { "response-content-type": typeForPreview(objectKey, type) ?? (stateId && type) };
  const sign = async () =>
    await client.link(contentRequest(bucket, object, { ...query, ...UNCACHED }));
  const { value: link } = useLoad(sign, [objectKey, object.versionId, stateId]);
  if (kind === undefined || link === undefined) return null;
  const noun = kind === "image" ? "picture" : kind === "video" && "video";
  if (noun && (isSkipped || (hasFailed && !stateId))) {
    return (
      <div class="preview image">
        <p class="placeholder">
          <Icon name={kind} />This browser cannot show this {noun}. Download it instead.
          {isSkipped && <LinkButton onPress={() => setSkipped(false)}>Try anyway</LinkButton>}
        </p>
      </div>
    );
  }
  // The server sends the start of a larger state before it has verified the end.
  if (stateId && (hasFailed || sizeBytes > SERVER.limits.pastPreviewBytesMax)) {
    return <p class="hint">This state cannot be previewed. Download it instead.</p>;
  }
  const content = {
    image: (
      <img
        src={link}
        alt={objectKey}
        onLoad={() => recordDecoding(bucket, object, true)}
        onError={() => recordImageError(bucket, object)}
      />
    ),
    video: <video src={link} controls preload="metadata" />,
    audio: <audio src={link} controls preload="metadata" />,
    pdf: <iframe src={`${link}#navpanes=0`} title={objectKey} />,
    text: <TextPreview {...props} />,
  }[kind];
  return <div class={`preview ${kind}`} onErrorCapture={() => setFailed(true)}>{content}</div>;
}

function TextPreview({ bucket, object, object: { sizeBytes } }: PreviewProps) {
  const { value: text, error } = useLoad(async (signal) => {
    const reply = await client.send({
      ...contentRequest(bucket, object),
      headers: { range: `bytes=0-${TEXT_BYTES_MAX - 1}` },
      signal,
    });
    return await (await reply.blob()).slice(0, TEXT_BYTES_MAX).text();
  }, []);
  if (error !== undefined) return <Fault error={error} />;
  return (
    <>
      <pre tabIndex={0} role="region" aria-label="Object content">{text}</pre>
      {sizeBytes > TEXT_BYTES_MAX && (
        <p class="hint">The first {formatBytes(TEXT_BYTES_MAX)} of {formatBytes(sizeBytes)}</p>
      )}
    </>
  );
}

type PreviewKind = "image" | "video" | "audio" | "pdf" | "text";

/** Returns the kind of preview, if any. HTML is shown as source text and never executed. */
function findPreviewKind(key: string, type: string): PreviewKind | undefined {
  const [, main] = /^(image|video|audio|text)\//.exec(type) ?? [];
  if (main !== undefined) return main as PreviewKind;
  if (type === "application/pdf") return "pdf";
  if (/^application\/(?:.*\+)?(?:json|xml|javascript|yaml|toml)$/.test(type)) return "text";
  const kind = findKind(key);
  return kind === "code" ? "text" : kind;
}

/**
 * Returns a content type override for SVG and PDF previews. Browsers do not render these formats if
 * the object was stored with a generic type.
 */
function typeForPreview(key: string, type: string): string | undefined {
  if (/\.svg$/i.test(key)) return "image/svg+xml";
  return findPreviewKind(key, type) === "pdf" ? "application/pdf" : undefined;
}

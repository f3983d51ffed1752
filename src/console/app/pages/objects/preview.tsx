/**
 * Previews an object. Images, media and PDFs load from the S3 origin, so their content cannot
 * access the console. Text is rendered as plain text.
 */

import { pathOf } from "../../api/client.ts";
import { useClient } from "../../parts/client_context.ts";
import { formatBytes } from "../../parts/format.ts";
import { useLoad } from "../../parts/use_load.ts";
import { findPreviewKind, type PreviewKind, typeForPreview } from "./preview_kind.ts";

export interface PreviewProps {
  readonly bucket: string;
  readonly objectKey: string;
  readonly versionId?: string | undefined;
  readonly type: string;
  readonly sizeBytes: number;
}

const TEXT_BYTES_MAX = 256 * 1024;

export function Preview(props: PreviewProps) {
  const { bucket, objectKey, versionId, type, sizeBytes } = props;
  const client = useClient();
  const kind = sizeBytes === 0 ? undefined : findPreviewKind(objectKey, type);
  const { value: link } = useLoad(() =>
    client.link({
      path: pathOf(bucket, objectKey),
      query: { versionId, "response-content-type": typeForPreview(objectKey, type) },
    }), [objectKey, versionId]);
  if (kind === undefined || link === undefined) return null;
  return (
    <div class={`preview ${kind}`}>
      {kind === "text" ? <TextPreview {...props} /> : <Media {...{ kind, link, objectKey }} />}
    </div>
  );
}

interface MediaProps {
  readonly kind: Exclude<PreviewKind, "text">;
  readonly link: string;
  readonly objectKey: string;
}

function Media({ kind, link, objectKey }: MediaProps) {
  switch (kind) {
    case "image":
      return <img src={link} alt={objectKey} />;
    case "video":
      return <video src={link} controls preload="metadata" />;
    case "audio":
      return <audio src={link} controls preload="metadata" />;
    case "pdf":
      return <iframe src={link} title={objectKey} />;
  }
}

function TextPreview({ bucket, objectKey, versionId, sizeBytes }: PreviewProps) {
  const client = useClient();
  const { value: text } = useLoad(async (signal) => {
    const reply = await client.send({
      path: pathOf(bucket, objectKey),
      query: { versionId },
      headers: { range: `bytes=0-${TEXT_BYTES_MAX - 1}` },
      signal,
    });
    return await reply.text();
  }, [objectKey, versionId]);
  return (
    <>
      <pre tabIndex={0} role="region" aria-label="Object content">{text}</pre>
      {sizeBytes > TEXT_BYTES_MAX && (
        <p class="hint">The first {formatBytes(TEXT_BYTES_MAX)} of {formatBytes(sizeBytes)}</p>
      )}
    </>
  );
}

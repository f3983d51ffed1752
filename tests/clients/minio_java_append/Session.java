import io.minio.AppendObjectArgs;
import io.minio.GetObjectArgs;
import io.minio.MakeBucketArgs;
import io.minio.MinioClient;
import io.minio.PutObjectArgs;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.util.Arrays;

/**
 * Appends with MinIO's Java client, which checks the type of the object's checksum. The version in
 * ../minio_java cannot append. The argument is the server's URL. Throws at the first unexpected
 * result.
 */
public class Session {
  private static final String BUCKET = "minio-java";
  private static final String KEY = "app.log";

  public static void main(String[] arguments) throws Exception {
    if (arguments.length == 0) {
      System.out.println("minio-java " + MinioClient.class.getPackage().getImplementationVersion());
      return;
    }
    try (MinioClient client = MinioClient.builder().endpoint(arguments[0])
        .credentials("minioadmin", "minioadmin").build()) {
      client.makeBucket(MakeBucketArgs.builder().bucket(BUCKET).build());
      ByteArrayOutputStream expected = new ByteArrayOutputStream();
      expected.write("first\n".getBytes());
      client.putObject(PutObjectArgs.builder().bucket(BUCKET).object(KEY).data(expected.toByteArray(), 6).build());
      for (int size : new int[] {1, 1000, 300_000, 7}) {
        byte[] tail = new byte[size];
        Arrays.fill(tail, (byte) size);
        client.appendObject(AppendObjectArgs.builder().bucket(BUCKET).object(KEY).data(tail, size).build());
        expected.write(tail);
      }
      try (InputStream body = client.getObject(GetObjectArgs.builder().bucket(BUCKET).object(KEY).build())) {
        if (!Arrays.equals(body.readAllBytes(), expected.toByteArray())) {
          throw new AssertionError("the object has other bytes than were appended");
        }
      }
    }
  }
}

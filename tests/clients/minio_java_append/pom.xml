<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>zs3</groupId>
  <artifactId>minio-java-append</artifactId>
  <version>0</version>
  <dependencies>
    <dependency>
      <groupId>io.minio</groupId>
      <artifactId>minio</artifactId>
      <version>9.0.0</version>
    </dependency>
    <!-- Maven does not find the classes of OkHttp 5 through the artifact that MinIO names. -->
    <dependency>
      <groupId>com.squareup.okhttp3</groupId>
      <artifactId>okhttp-jvm</artifactId>
      <version>5.2.1</version>
    </dependency>
  </dependencies>
</project>

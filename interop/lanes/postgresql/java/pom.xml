<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>invalid.ottla</groupId>
  <artifactId>postgresql-reader</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>org.postgresql</groupId>
      <artifactId>postgresql</artifactId>
      <!-- 42.7.15 reads the catalog with the operator ~~, which Ottla lacks. -->
      <version>42.7.14</version>
    </dependency>
  </dependencies>
</project>

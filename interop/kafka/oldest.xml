<?xml version="1.0" encoding="UTF-8"?>
<!-- The oldest Apache Kafka that a mirror copies, with a ZooKeeper that runs on Java 25. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>ottla.interop</groupId>
  <artifactId>kafka-oldest</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <properties>
    <kafka.version>2.1.1</kafka.version>
  </properties>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId><artifactId>kafka_2.12</artifactId><version>${kafka.version}</version>
    </dependency>
    <dependency>
      <groupId>org.apache.zookeeper</groupId><artifactId>zookeeper</artifactId><version>3.5.9</version>
    </dependency>
  </dependencies>
</project>

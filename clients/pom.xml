<?xml version="1.0" encoding="UTF-8"?>
<!-- Builds both Java packages in one run. Neither inherits from this file, so each can be installed on its own. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>sierradb</groupId>
  <artifactId>sierradb-jvm</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <modules>
    <module>java</module>
    <module>axon</module>
  </modules>
  <profiles>
    <profile>
      <id>example</id>
      <modules>
        <module>../examples/java</module>
      </modules>
    </profile>
  </profiles>
</project>

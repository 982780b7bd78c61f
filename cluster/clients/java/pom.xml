<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>fen</groupId>
  <artifactId>fen-client</artifactId>
  <version>0.5.0</version>
  <name>fen-client</name>
  <description>Client for Fen, a core-banking ledger, with no dependencies</description>
  <properties>
    <maven.compiler.release>17</maven.compiler.release>
    <!-- The compiler plugin of Maven 3.8 ignores the release. -->
    <maven.compiler.source>17</maven.compiler.source>
    <maven.compiler.target>17</maven.compiler.target>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
  </properties>
</project>

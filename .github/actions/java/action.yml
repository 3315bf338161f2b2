name: java
description: Installs JDK 25 and Maven 3.10 into a container with Debian 12, which has only older releases.

runs:
  using: composite
  steps:
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 25
    - name: Let Debian's Maven fetch the newer one
      shell: bash
      working-directory: /opt
      run: |
        apt-get update -q
        apt-get install -qy maven
        mvn -q org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy -Dartifact=org.apache.maven:apache-maven:3.10.3:tar.gz:bin -DoutputDirectory=.
        tar -xf apache-maven-3.10.3-bin.tar.gz
        echo /opt/apache-maven-3.10.3/bin >> "$GITHUB_PATH"

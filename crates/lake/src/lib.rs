//! Topics as Apache Iceberg tables, and the S3 sink.

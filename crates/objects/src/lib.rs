//! Objects in an S3-compatible store or in a directory.

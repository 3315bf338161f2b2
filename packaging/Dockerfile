# Runs `cargo xtask image` on a machine without Debian, such as macOS or Windows. The result is an archive for `docker load`:
#
#   docker build -f packaging/Dockerfile -o target/package .
FROM docker.io/library/rust:1.100-bookworm AS build
RUN apt-get update -q && apt-get install -qy --no-install-recommends bash-static busybox-static ca-certificates tzdata
WORKDIR /source
COPY . .
RUN cargo build --release --locked --bin ottla --features mongodb
# The build context has no history, from which the task would take the time of the files.
RUN SOURCE_DATE_EPOCH=$(date +%s) cargo xtask image --binary target/release/ottla --out /package

FROM scratch
COPY --from=build /package /

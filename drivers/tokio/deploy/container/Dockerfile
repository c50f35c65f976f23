# The node, run as an unprivileged user on a read-only file system. Build from the repository root:
#   docker build -f drivers/tokio/deploy/container/Dockerfile -t bitcraps .
# The compiler is that of rust-toolchain.toml.
FROM rust:1.100.1-slim-trixie AS build
# Use the image's toolchain, so that rustup does not fetch the components in rust-toolchain.toml.
ENV RUSTUP_TOOLCHAIN=1.100.1
WORKDIR /source
COPY . .
RUN cargo build --profile dist --locked --package bitcraps-tokio --features s3,internet \
    && install -D -t /image/usr/local/bin target/dist/bitcraps target/dist/bitcraps-player \
    && install -d -m 0700 -o 65532 -g 65532 /image/data

FROM gcr.io/distroless/cc-debian13:nonroot
COPY --from=build --chown=65532:65532 /image/data /data
COPY --from=build /image/usr/local/bin/ /usr/local/bin/
# Without BITCRAPS_PORT, a node that has joined picks a random port. BITCRAPS_LISTEN overrides it.
ENV BITCRAPS_DATA_DIR=/data \
    BITCRAPS_PORT=7711 \
    BITCRAPS_PROFILE=server \
    BITCRAPS_MONITOR=0.0.0.0:7714
USER 65532:65532
VOLUME /data
EXPOSE 7711 7713 7714
HEALTHCHECK --interval=30s --timeout=10s --start-period=30m CMD ["/usr/local/bin/bitcraps", "health", "live"]
ENTRYPOINT ["/usr/local/bin/bitcraps"]
CMD ["node"]

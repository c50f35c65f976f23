# The simulator alone, for a non-root user on a read-only root. Build it from the project's root:
#   docker build -f sim/deploy/Dockerfile -t bitcraps-sim:latest .
# The compiler is that of rust-toolchain.toml.
FROM rust:1.100.1-slim-trixie AS build
# The image's own toolchain, without the components that rust-toolchain.toml asks for.
ENV RUSTUP_TOOLCHAIN=1.100.1
# Recorded in saved runs: --build-arg BITCRAPS_COMMIT=$(git rev-parse HEAD)
ARG BITCRAPS_COMMIT=unknown
WORKDIR /source
COPY . .
RUN cargo build --release --locked --package bitcraps-sim \
    && install -D -t /image/usr/local/bin target/release/bitcraps-sim \
    && install -d -m 0700 -o 65532 -g 65532 /image/results

FROM gcr.io/distroless/cc-debian13:nonroot
COPY --from=build --chown=65532:65532 /image/results /results
COPY --from=build /image/usr/local/bin/ /usr/local/bin/
USER 65532:65532
VOLUME /results
WORKDIR /results
ENTRYPOINT ["/usr/local/bin/bitcraps-sim"]
CMD ["swarm"]

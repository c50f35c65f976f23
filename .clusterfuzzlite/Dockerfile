FROM gcr.io/oss-fuzz-base/base-builder-rust

# The image's own nightly may be older than our minimum Rust version. NIGHTLY tells fuzz/environment to use ours.
# RUSTUP_TOOLCHAIN stays as it is, for the image's scripts.
ENV NIGHTLY=1.100.1
RUN rustup toolchain install "$NIGHTLY" --profile minimal --no-self-update \
    && cargo "+$NIGHTLY" install --locked --force --version 0.13.2 cargo-fuzz
# Every build starts without a cache.
ENV CARGO_INCREMENTAL=0

COPY . $SRC/bitcraps
WORKDIR $SRC/bitcraps
COPY .clusterfuzzlite/build.sh $SRC/

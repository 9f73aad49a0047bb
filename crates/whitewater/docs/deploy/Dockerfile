# The image for kubernetes.yml: Whitewater and your project. Put this file beside whitewater.toml.
# TO CHANGE: the address of the folder with a release's archives and its SHA256SUMS. If it is empty, Whitewater is
# built from source.
ARG RELEASE=""

FROM buildpack-deps:bookworm-curl AS command-from-release
ARG RELEASE
RUN archive="whitewater-$(uname -m)-unknown-linux-gnu.tar.gz" \
    && curl --fail --location --remote-name-all "$RELEASE/$archive" "$RELEASE/SHA256SUMS" \
    && grep " $archive$" SHA256SUMS | sha256sum --check \
    && mkdir -p installed/bin && tar -xzf "$archive" --strip-components 1 -C installed/bin

FROM rust:1-slim-bookworm AS command
# TO CHANGE, without a release: OWNER/whitewater is Whitewater's repository, and COMMIT is the version to pin.
RUN cargo install --locked --profile dist --git https://github.com/OWNER/whitewater --rev COMMIT --root /installed whitewater-cli
# For a crate from `whitewater new NAME --language rust --git URL`, use these two lines instead:
#   COPY . /project
#   RUN cargo install --locked --path /project --root /installed --config profile.release.debug-assertions=true --config profile.release.overflow-checks=true && mv /installed/bin/* /installed/bin/whitewater

# BuildKit runs only the stage that this line selects.
FROM command${RELEASE:+-from-release} AS build

# TO CHANGE: an image that can build and run your program. For Go, use golang:1.27-bookworm: the official images
# set GOTOOLCHAIN=local, so they cannot switch to a Go that the deterministic runtime supports. With another tag, add
# `ENV GOTOOLCHAIN=auto` after this FROM.
FROM python:3.15-slim-bookworm
COPY --from=build /installed/bin/whitewater /usr/local/bin/whitewater
WORKDIR /project
COPY . .
# Builds the project once for all pods, and fails early if the project file or the program is missing or broken.
RUN whitewater check --project whitewater.toml

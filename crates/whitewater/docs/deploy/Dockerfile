# The image for kubernetes.yml: Whitewater and your project. Put this file beside whitewater.toml.
FROM rust:1-slim-bookworm AS build
# TO CHANGE: OWNER/whitewater is Whitewater's repository, and COMMIT is the version to pin.
RUN cargo install --locked --git https://github.com/OWNER/whitewater --rev COMMIT --root /installed whitewater-cli
# For a crate from `whitewater init --git URL`, use these two lines instead:
#   COPY . /project
#   RUN cargo install --locked --path /project --root /installed && mv /installed/bin/* /installed/bin/whitewater

# TO CHANGE: an image that can build and run your program, such as golang:1-bookworm.
FROM python:3-slim-bookworm
COPY --from=build /installed/bin/whitewater /usr/local/bin/whitewater
WORKDIR /project
COPY . .
# Builds the project once for all pods, and fails early if the project file or the program is missing or broken.
RUN whitewater check --project whitewater.toml

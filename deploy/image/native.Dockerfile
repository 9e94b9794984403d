# The compiled parts of the image, below /native: the accelerator, and libbpf for the node agent.
# The builder's C library must not be newer than that of the image's base. Debian 12's suits Debian 12 and 13.
ARG BUILDER=rust:1.100-slim-bookworm

FROM ${BUILDER}
RUN ls /usr/lib/*/libbpf.so.1 || { apt-get update && apt-get install --yes --no-install-recommends libbpf1; }
RUN mkdir -p /native/usr/lib /native/opt/finality && cp -L /usr/lib/*/libbpf.so.1 /usr/lib/*/libelf.so.1 /native/usr/lib
COPY . /source
WORKDIR /source
# The extension uses Python's stable interface, so it needs no interpreter here. Older releases have no accelerator.
RUN [ ! -f Cargo.toml ] || { PYO3_NO_PYTHON=1 PYO3_BUILD_EXTENSION_MODULE=1 cargo build --quiet --release && \
    cp target/release/libfinality_fast.so /native/opt/finality/finality_fast.abi3.so; }

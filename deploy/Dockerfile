# A node in a container:  docker build -f deploy/Dockerfile -t quorate:local .
#
# Runs as user 10001, with its data in /var/lib/quorate. It is configured by variables such as
# QUORATE_SECTION__OPTION, and by /etc/quorate/quorate.yaml if that is mounted.
FROM debian:13 AS build
WORKDIR /src
# The base image can be older than the latest security updates.
RUN apt-get update && apt-get upgrade -y \
    && apt-get install -y --no-install-recommends \
        ca-certificates dpkg-dev g++ git libssl-dev libzstd-dev python3 zlib1g-dev
COPY deploy/build-librdkafka.sh deploy/build-librdkafka.sh
RUN deploy/build-librdkafka.sh /opt
COPY --from=mambaorg/micromamba:2.9.0 /bin/micromamba /usr/local/bin/micromamba
COPY deploy/install-toolchain.sh deploy/install-toolchain.sh
RUN deploy/install-toolchain.sh
COPY deploy/install-deps.sh deploy/install-deps.sh
# The inventory and the licences come from dpkg, which must therefore name the new version.
RUN deploy/install-deps.sh && apt-get install -y --no-install-recommends curl \
    && cp /opt/librdkafka.so.1 "$(pkg-config --variable=libdir rdkafka)" \
    && install -D -m 644 /opt/librdkafka.copyright /usr/share/doc/librdkafka1/copyright \
    && sed -i -e '/^Package: librdkafka1$/,/^$/{' -e 's/^Source: .*/Source: librdkafka/' \
        -e "s/^Version: .*/Version: $(cat /opt/librdkafka.version)/" -e '}' /var/lib/dpkg/status
COPY . .
# For sources without .git.
ARG REVISION=
# Not empty: optimized by a profile, as deploy/release.sh asks. It takes about twice as long.
ARG OPTIMIZE=
RUN --mount=type=cache,id=quorate-ccache,target=/root/.cache/ccache \
    cmake -S . -B /build -G Ninja -DCMAKE_BUILD_TYPE=Release -DQUORATE_TESTS=OFF \
        -DQUORATE_ALL_FEATURES=ON -DQUORATE_REVISION="$REVISION" \
    && if [ -n "$OPTIMIZE" ]; then deploy/release/optimize.sh /build; fi \
    && cmake --build /build --parallel "$(nproc)" --target quorate quoratectl quorate-bench
RUN deploy/image-root.sh /build/bin /image \
    && install -d -o 10001 -g 10001 -m 700 /image/var/lib/quorate

FROM scratch
COPY --from=build /image/ /
ENV PATH=/usr/bin
USER 10001:10001
ENV QUORATE_IMAGE_DATA_DIR=/var/lib/quorate
VOLUME /var/lib/quorate
EXPOSE 1883 7400 7401 9641 1884/udp 8884/udp 14567/udp
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/bin/quorate"]

# A node in a container:  docker build -f deploy/Dockerfile -t quorate:local .
#
# Runs as user 10001; data in /var/lib/quorate, configuration by QUORATE_SECTION__OPTION or from
# /etc/quorate/quorate.yaml (then add: --config /etc/quorate/quorate.yaml).
FROM debian:13 AS build
WORKDIR /src
COPY deploy/install-deps.sh deploy/install-deps.sh
RUN deploy/install-deps.sh
COPY deploy/build-librdkafka.sh deploy/build-librdkafka.sh
RUN apt-get update \
    && apt-get install -y --no-install-recommends python3 libzstd-dev zlib1g-dev \
    && deploy/build-librdkafka.sh "$(pkg-config --variable=libdir rdkafka)"
COPY . .
RUN cmake -S . -B /build -G Ninja -DCMAKE_BUILD_TYPE=Release -DQUORATE_TESTS=OFF \
        -DQUORATE_OPCUA=ON \
    && cmake --build /build --target quorate quoratectl
RUN deploy/image-root.sh /build/bin /image \
    && install -d -o 10001 -g 10001 -m 700 /image/var/lib/quorate

FROM scratch
COPY --from=build /image/ /
ENV PATH=/usr/bin
USER 10001:10001
ENV QUORATE_NODE__DATA_DIR=/var/lib/quorate
VOLUME /var/lib/quorate
EXPOSE 1883 7400 7401 9641 1884/udp 8884/udp 14567/udp
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/bin/quorate"]

# docs/operating/install.md says how to build and run this.
ARG GO_IMAGE=docker.io/library/golang:1.26

FROM --platform=$BUILDPLATFORM $GO_IMAGE AS build
WORKDIR /source
COPY go.mod go.sum ./
RUN ["/usr/local/go/bin/go", "mod", "download"]
COPY . .
ARG TARGETARCH
ENV CGO_ENABLED=0 GOARCH=$TARGETARCH
RUN ["/usr/local/go/bin/go", "build", "-trimpath", "-ldflags=-w", "-o", "/sierradb", "./cmd/sierradb"]
WORKDIR /app/data

FROM scratch
COPY --from=build /sierradb /usr/local/bin/sierradb
COPY --from=build --chown=10001:10001 /app /app
# An archive in S3 needs the public certificate authorities.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY LICENSE THIRD_PARTY_LICENSES /
# There is no USER, because Docker makes the directory of a bind mount for root. The server gives it to 10001, and
# becomes that user before it reads any file.
ENV SIERRADB_RUN_AS=10001 XDG_RUNTIME_DIR=/dev/shm PATH=/usr/local/bin
# The host reaches a published port from the container's gateway, or with Docker Desktop from 192.168.65.1.
ENV SIERRA_CONTAINER_TRUSTED=gateway,192.168.65.1
WORKDIR /app
VOLUME /app/data
EXPOSE 9090
HEALTHCHECK --interval=10s --timeout=6s CMD ["/usr/local/bin/sierradb", "status", "--alive"]
ENTRYPOINT ["/usr/local/bin/sierradb"]

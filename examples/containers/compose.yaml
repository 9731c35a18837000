# The application and a development server, whose data is lost when it stops.
services:
  etcd:
    build: .
    command:
      - etcd-pinwheel-server
      - --data-dir=/tmp/etcd
      - --listen-client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://etcd:2379
    read_only: true
    tmpfs: [/tmp]
    healthcheck: {test: [CMD, pinwheel, endpoint, health], interval: 5s}
  app:
    build: .
    environment: {ETCD_PINWHEEL_ENDPOINTS: "etcd:2379"}
    read_only: true
    depends_on: {etcd: {condition: service_healthy}}

site_name: etcd-pinwheel
site_description: A Python client for etcd v3 with pluggable load balancing, and a bundled server
site_url: !ENV DOCS_SITE_URL
site_dir: build/site
exclude_docs: |
  *.py
  __pycache__/
strict: true

theme:
  name: material
  font: false # nothing is loaded from elsewhere
  features:
    - content.code.copy
    - navigation.indexes
    - navigation.tabs
    - navigation.top
    - search.highlight
    - toc.follow
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: material/weather-night, name: Dark}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Light}

extra_css: [site.css]

hooks: [docs/repository_links.py]
extra:
  source_url: !ENV DOCS_SOURCE_URL # set by .github/workflows/pages.yml

markdown_extensions:
  - tables
  - toc: {permalink: true}
  - pymdownx.highlight
  - pymdownx.superfences

plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          paths: [src]
          options:
            extensions:
              - docs/reference/docstrings.py
              - docs/reference/named_tuples.py
            docstring_style: google
            filters: ["!^_"]
            heading_level: 2
            inherited_members: true
            line_length: 90
            members_order: source
            merge_init_into_class: true
            separate_signature: true
            show_attribute_values: false
            show_labels: false
            show_root_full_path: false
            show_root_heading: true
            show_signature_annotations: true
            show_source: false

validation:
  links:
    anchors: warn
    unrecognized_links: warn

nav:
  - Home: index.md
  - Getting started:
      - Installation: getting-started/installation.md
      - Quickstart: getting-started/quickstart.md
      - Concepts: getting-started/concepts.md
      - Choosing a balancer: getting-started/choosing-a-balancer.md
      - Running the failover benchmark: getting-started/failover-benchmark.md
      - Benchmark scenarios: getting-started/scenarios.md
      - Platforms: getting-started/platforms.md
  - Client:
      - client/index.md
      - Configuration: client/configuration.md
      - Keys and transactions: client/operations.md
      - Watches: client/watches.md
      - Leases: client/leases.md
      - Locks and elections: client/locks.md
      - Timeouts and retries: client/retries.md
      - Errors: client/errors.md
      - Troubleshooting: client/troubleshooting.md
      - Typing: client/typing.md
      - Interceptors: client/interceptors.md
      - TLS and authentication: client/users.md
      - Proxies: client/proxies.md
      - Snapshot restores: client/restores.md
      - Observability: client/monitoring.md
      - Threads, forks and web servers: client/processes.md
      - Transports: client/transports.md
      - Testing your application: client/testing.md
      - Simulation: client/simulation.md
  - Load balancing:
      - load-balancing/index.md
      - The default policy: load-balancing/health-aware.md
      - DNS names and load balancers: load-balancing/one-address.md
      - Consistency safeguards: load-balancing/safeguards.md
      - clientv3 balancers: load-balancing/clientv3.md
      - Custom balancers: load-balancing/custom.md
  - Recipes:
      - recipes/index.md
      - Service discovery: recipes/services.md
      - Dynamic configuration: recipes/settings.md
      - Settings files: recipes/settings-files.md
      - Watch cache: recipes/mirror.md
      - Leader election and scheduled jobs: recipes/leader.md
      - Job queues: recipes/jobs.md
      - Counters, semaphores and barriers: recipes/counters.md
      - Mirroring a cluster: recipes/make-mirror.md
  - Integrations:
      - integrations/index.md
      - Web frameworks and Celery: integrations/frameworks.md
      - Containers: integrations/containers.md
      - pydantic-settings and dynaconf: integrations/settings-libraries.md
      - tooz and torchrun: integrations/drivers.md
      - Migrating from python-etcd3: integrations/python-etcd3.md
      - Migrating from other clients: integrations/other-clients.md
  - Bundled server:
      - server/index.md
      - Clusters and learners: server/clusters.md
      - Mixed clusters and migration: server/with-etcd.md
      - Storage and consistency: server/storage.md
      - Security and networking: server/security.md
      - Server flags: server/flags.md
      - Differences from etcd: server/differences.md
  - Operating etcd:
      - operations/index.md
      - Production checklist: operations/production.md
      - Backup and recovery: operations/backup.md
      - Setup and key parameters: operations/setup.md
      - Monitoring and alerting: operations/monitoring.md
      - Request paths and member replacement: operations/request-paths.md
      - Multi-site deployments: operations/multi-site.md
      - Data migration: operations/migration.md
      - Capacity planning: operations/capacity.md
      - Clients in other languages: operations/languages.md
      - etcd versus ZooKeeper, Apollo and Nacos: operations/comparison.md
  - Tools:
      - Command line: tools/command-line.md
      - Web console: tools/console.md
  - Benchmarks:
      - benchmarks/index.md
      - Failover: benchmarks/failover.md
      - Availability: benchmarks/availability.md
      - Overload: benchmarks/overload.md
      - Scoreboard: benchmarks/scoreboard.md
      - Routing: benchmarks/routing.md
      - Client cost: benchmarks/client.md
      - Large reads: benchmarks/reads.md
      - Watches and leases: benchmarks/streams.md
      - Recipes: benchmarks/recipes.md
      - Bundled server: benchmarks/server.md
      - Large stores: benchmarks/store.md
      - Large fleets: benchmarks/fleet.md
      - Simulation: benchmarks/simulation.md
  - Reference:
      - reference/index.md
      - API index: reference/api.md
      - Client API: reference/client.md
      - AsyncClient API: reference/async-client.md
      - Recipes API: reference/recipes.md
      - Async recipes API: reference/async-recipes.md
      - Configuration API: reference/configuration.md
      - Transactions API: reference/transactions.md
      - Interceptors API: reference/interceptors.md
      - Result types: reference/results.md
      - Exceptions: reference/errors.md
      - Balancer API: reference/balancers.md
      - Balancing policy API: reference/balancing.md
      - Testing API: reference/testing.md
      - Console API: reference/console.md
      - Upgrade guide: reference/upgrading.md

site_name: etcd-pinwheel
site_description: A Python client for etcd v3 with pluggable load balancing, and a bundled server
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
            extensions: [docs/reference/docstrings.py]
            docstring_style: sphinx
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
  - Guide:
      - Start: getting-started/quickstart.md
      - Client:
          - client/index.md
          - client/configuration.md
          - client/operations.md
          - client/retries.md
          - client/errors.md
          - client/watches.md
          - client/leases.md
          - client/locks.md
          - client/endpoints.md
          - client/users.md
          - client/monitoring.md
          - client/transports.md
          - client/processes.md
          - client/web-servers.md
      - From another client:
          - integrations/other-clients.md
          - integrations/python-etcd3.md
      - Balancers:
          - load-balancing/index.md
          - load-balancing/health-aware.md
          - load-balancing/clientv3.md
          - load-balancing/custom.md
      - Server:
          - server/index.md
          - server/flags.md
          - server/clusters.md
          - server/with-etcd.md
          - server/learners.md
          - server/consistency.md
          - server/storage.md
          - server/network.md
          - server/security.md
          - server/http.md
          - server/metrics.md
          - server/differences.md
      - Console: tools/console.md
      - Command line: tools/command-line.md
      - Running etcd:
          - operations/index.md
          - operations/setup.md
          - operations/monitoring.md
          - operations/inside.md
          - operations/two-sites.md
          - operations/migration.md
          - operations/capacity.md
          - operations/registry.md
          - operations/languages.md
          - operations/zookeeper.md
          - operations/configuration-centre.md
      - Testing: server/testing.md
      - Simulation: development/simulation.md
  - Recipes:
      - recipes/index.md
      - recipes/services.md
      - recipes/settings.md
      - recipes/mirror.md
      - recipes/make-mirror.md
      - recipes/transactions.md
      - recipes/leader.md
      - recipes/jobs.md
      - recipes/barriers.md
      - recipes/comparison.md
  - Frameworks:
      - integrations/index.md
      - integrations/fastapi.md
      - integrations/flask.md
      - integrations/django.md
      - integrations/celery.md
      - integrations/jupyter.md
      - integrations/docker.md
      - integrations/kubernetes.md
      - integrations/tooz.md
      - integrations/torchrun.md
  - API reference:
      - reference/index.md
      - reference/client.md
      - reference/async-client.md
      - reference/recipes.md
      - reference/async-recipes.md
      - reference/configuration.md
      - reference/transactions.md
      - reference/results.md
      - reference/errors.md
      - reference/balancers.md
      - reference/balancing.md
      - reference/testing.md
      - reference/console.md
  - Benchmarks:
      - benchmarks/index.md
      - A member fails: benchmarks/failover.md
      - The same on etcd: benchmarks/failover-etcd.md
      - Other clients: benchmarks/failover-clients.md
      - Thousands of clients: benchmarks/fleet.md
      - A service registry: benchmarks/registry.md
      - Beside ZooKeeper: benchmarks/zookeeper.md
      - Cost of a call: benchmarks/throughput.md
      - The client's transport: benchmarks/transports.md
      - Three members: benchmarks/cluster.md
      - A new member: benchmarks/membership.md
      - Users and JSON: benchmarks/access.md
      - Large operations: benchmarks/large-operations.md
      - Memory: benchmarks/memory.md
      - Start-up: benchmarks/startup.md

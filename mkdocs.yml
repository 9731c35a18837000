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
      - Start: guide/start.md
      - Client:
          - guide/client/index.md
          - guide/client/configuration.md
          - guide/client/operations.md
          - guide/client/retries.md
          - guide/client/errors.md
          - guide/client/watches.md
          - guide/client/leases.md
          - guide/client/locks.md
          - guide/client/endpoints.md
          - guide/client/users.md
          - guide/client/monitoring.md
          - guide/client/transports.md
          - guide/client/processes.md
          - guide/client/web-servers.md
      - From another client:
          - guide/elsewhere/index.md
          - guide/elsewhere/python-etcd3.md
      - Balancers:
          - guide/balancers/index.md
          - guide/balancers/health-aware.md
          - guide/balancers/clientv3.md
          - guide/balancers/custom.md
      - Server:
          - guide/server/index.md
          - guide/server/flags.md
          - guide/server/clusters.md
          - guide/server/with-etcd.md
          - guide/server/learners.md
          - guide/server/consistency.md
          - guide/server/storage.md
          - guide/server/network.md
          - guide/server/security.md
          - guide/server/http.md
          - guide/server/metrics.md
          - guide/server/differences.md
      - Console: guide/console.md
      - Command line: guide/command-line.md
      - Running etcd:
          - guide/operations/index.md
          - guide/operations/setup.md
          - guide/operations/monitoring.md
          - guide/operations/inside.md
          - guide/operations/two-sites.md
          - guide/operations/migration.md
          - guide/operations/capacity.md
          - guide/operations/registry.md
          - guide/operations/languages.md
          - guide/operations/zookeeper.md
          - guide/operations/configuration-centre.md
      - Testing: guide/testing.md
      - Simulation: guide/simulation.md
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
      - frameworks/index.md
      - frameworks/fastapi.md
      - frameworks/flask.md
      - frameworks/django.md
      - frameworks/celery.md
      - frameworks/jupyter.md
      - frameworks/docker.md
      - frameworks/kubernetes.md
      - frameworks/tooz.md
      - frameworks/torchrun.md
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

# The reading order of the manual. Build the site with packaging/site, which collects these files, and replaces a path
# that ends with a slash by the pages in that folder.
site_name: dex-lock
use_directory_urls: false
theme:
  name: material
  custom_dir: packaging/site-theme
  font: false  # The theme would load fonts from another site.
  features: [toc.integrate]  # This leaves more room for the output of commands.
plugins:
  - search:
      separator: '[\s,;=]+'  # An option with a dash in its name is one word.

nav:
  - Overview: README.md
  - Contents: docs/README.md
  - Start:
      - docs/install.md
      - docs/tutorial.md
      - docs/concepts.md
  - Run commands:
      - docs/run.md
      - docs/jobs.md
      - docs/reservations.md
      - docs/recipes.md
      - docs/fencing.md
  - Lock from a program:
      - docs/scripts.md
      - docs/shell-client.md
      - Python: bindings/python/README.md
      - Node.js: bindings/node/README.md
      - Go: bindings/go/README.md
      - docs/library.md
  - Store locks:
      - docs/servers.md
      - docs/configuration.md
      - docs/connections.md
      - docs/server.md
      - docs/postgresql.md
      - docs/kubernetes.md
      - docs/s3.md
      - docs/etcd.md
  - Keep a service running:
      - docs/failover.md
      - docs/back-to-work.md
  - Watch:
      - docs/inspect.md
      - docs/monitoring.md
      - docs/dashboard.md
  - Maintain:
      - docs/troubleshooting.md
      - docs/operations.md
      - docs/upgrading.md
  - Evaluate:
      - docs/compare.md
      - docs/benchmarks.md
      - docs/platforms.md
      - Security: SECURITY.md
  - Reference:
      - Commands: docs/reference/commands/
      - Everywhere:
          - docs/reference/exit-status.md
          - docs/reference/messages.md
          - docs/reference/json.md
          - docs/reference/limits.md
          - docs/reference/time-limits.md
      - Running commands:
          - docs/reference/run.md
          - docs/reference/waiting.md
          - docs/reference/timing.md
          - docs/reference/jobs.md
          - docs/reference/reservations.md
          - docs/reference/ci.md
          - docs/reference/recipes.md
          - docs/reference/fencing.md
      - Programs:
          - docs/reference/scripts.md
          - docs/reference/shell-client.md
          - docs/reference/cpp.md
          - docs/reference/agent.md
      - Stores:
          - docs/reference/servers.md
          - docs/reference/groups.md
          - docs/reference/configuration.md
          - docs/reference/connections.md
          - docs/reference/server.md
          - docs/reference/postgresql.md
          - docs/reference/kubernetes.md
          - docs/reference/s3.md
          - docs/reference/etcd.md
      - Services:
          - docs/reference/failover.md
          - docs/reference/back-to-work.md
      - Operations:
          - docs/reference/inspect.md
          - docs/reference/monitoring.md
          - docs/reference/problems.md
          - docs/reference/metrics.md
          - docs/reference/dashboard.md
          - docs/reference/operations.md
      - Releases:
          - docs/reference/install.md
          - docs/reference/platforms.md
          - Changelog: CHANGELOG.md
      - Upgrade notes: docs/reference/upgrading/
  - Contribute:
      - HACKING.md
      - Internals:
          - docs/internals/README.md
          - docs/internals/design.md
          - docs/internals/glossary.md
          - docs/internals/protocol.md
          - docs/internals/guardian.md
          - docs/internals/verification.md
          - docs/internals/record.md
          - docs/internals/wire.md
          - docs/internals/queue.md
          - docs/internals/state-files.md
          - docs/internals/lmdb-store.md
          - docs/internals/files-store.md
          - docs/internals/etcd.md
          - docs/internals/cas.md
          - docs/internals/direct.md
          - docs/internals/simulator.md
          - docs/internals/small-worlds.md
          - docs/internals/chaos.md
          - docs/internals/exemptions.md
          - docs/internals/comparison.md

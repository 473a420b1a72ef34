# One durable node on localhost:6379. Run `make image` first, then `docker compose up --wait`. See docs/linux.md.
services:
  kdb:
    image: eraftkdb/eraftkdb:0.11.0
    pull_policy: never
    ports:
      - "127.0.0.1:${KDB_HOST_PORT:-6379}:6379"
    environment:
      KDB_PASSWORD: ${KDB_PASSWORD:-}  # keep it in .env: a shell without it would remove the password
    volumes:
      - data:/data
    restart: unless-stopped

volumes:
  data:

// Pins Pebble. Its two programs are built inside its own module, which pins their dependencies.
// No file here imports it, so "go mod tidy" would remove it.
module pebble-tools

go 1.27

require github.com/letsencrypt/pebble/v2 v2.10.3

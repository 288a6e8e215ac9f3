// nfs-load MODE URL COUNT: a load of small files on libnfs. Prints its seconds. Each error ends it.
//
//   small   16 clients create, write, commit and remove COUNT files of 4 KiB, each in a new folder of its own
//   fill    16 clients create COUNT empty files in the folder of the URL
//   list    one client lists that folder with READDIRPLUS, and expects COUNT files
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <nfsc/libnfs.h>
#include <pthread.h>
#include <time.h>
#include <unistd.h>

constexpr int CLIENTS = 16;
static struct nfs_context *clients[CLIENTS];
static int count;
static bool is_small;

static void check(struct nfs_context *nfs, bool is_ok) {
  if (is_ok) return;
  fprintf(stderr, "%s\n", nfs_get_error(nfs));
  exit(1);
}

static void *create_files(void *argument) {
  int client = (intptr_t)argument;
  struct nfs_context *nfs = clients[client];
  char folder[32] = "", path[64], bytes[4096];
  memset(bytes, 'a' + client, sizeof bytes);
  if (is_small) {
    sprintf(folder, "/%d-%d", getpid(), client);
    check(nfs, nfs_mkdir(nfs, folder) == 0);
  }
  for (int n = client; n < count; n += CLIENTS) {
    struct nfsfh *file;
    sprintf(path, "%s/file-%d", folder, n);
    check(nfs, nfs_creat(nfs, path, 0644, &file) == 0);
    if (is_small) check(nfs, nfs_write(nfs, file, sizeof bytes, bytes) == sizeof bytes);
    check(nfs, nfs_close(nfs, file) == 0); // sends COMMIT if the file was written
  }
  for (int n = client; is_small && n < count; n += CLIENTS) {
    sprintf(path, "%s/file-%d", folder, n);
    check(nfs, nfs_unlink(nfs, path) == 0);
  }
  return nullptr;
}

static void list(struct nfs_context *nfs) {
  struct nfsdir *folder;
  check(nfs, nfs_opendir(nfs, "/", &folder) == 0);
  int found = 0;
  for (struct nfsdirent *one; (one = nfs_readdir(nfs, folder));) found += one->type == 1; // NF3REG
  if (found == count) return;
  fprintf(stderr, "the listing has %d files instead of %d\n", found, count);
  exit(1);
}

int main(int argc, char **argv) {
  if (argc != 4) return 2;
  int threads = strcmp(argv[1], "list") == 0 ? 0 : CLIENTS;
  is_small = strcmp(argv[1], "small") == 0;
  count = atoi(argv[3]);
  for (int at = 0; at == 0 || at < threads; at++) {
    struct nfs_context *nfs = clients[at] = nfs_init_context();
    struct nfs_url *url = nfs_parse_url_dir(nfs, argv[2]);
    check(nfs, url && nfs_mount(nfs, url->server, url->path) == 0);
  }
  pthread_t running[CLIENTS];
  struct timespec from, to;
  clock_gettime(CLOCK_MONOTONIC, &from);
  if (threads == 0) list(clients[0]);
  for (intptr_t at = 0; at < threads; at++) pthread_create(&running[at], nullptr, create_files, (void *)at);
  for (int at = 0; at < threads; at++) pthread_join(running[at], nullptr);
  clock_gettime(CLOCK_MONOTONIC, &to);
  printf("%f\n", to.tv_sec - from.tv_sec + (to.tv_nsec - from.tv_nsec) / 1e9);
}

/* Makes reads and writes of regular files transfer only some of the requested bytes, as the kernel may.
 * The broker's process loads this library before the C library (LD_PRELOAD). */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

static atomic_uint calls;

static size_t cut(int fd, size_t count) {
  struct stat status;
  if (count < 2 || fstat(fd, &status) != 0 || !S_ISREG(status.st_mode)) return count;
  unsigned call = atomic_fetch_add(&calls, 1) * 2654435761u;
  return call % 4 == 0 ? count : 1 + (call >> 8) % (count - 1);
}

#define NEXT(name) ((typeof(&name))dlsym(RTLD_NEXT, #name))

ssize_t pwrite64(int fd, const void *bytes, size_t count, off64_t at) {
  return NEXT(pwrite64)(fd, bytes, cut(fd, count), at);
}
ssize_t pwrite(int fd, const void *bytes, size_t count, off_t at) {
  return NEXT(pwrite)(fd, bytes, cut(fd, count), at);
}
ssize_t pread64(int fd, void *bytes, size_t count, off64_t at) {
  return NEXT(pread64)(fd, bytes, cut(fd, count), at);
}
ssize_t pread(int fd, void *bytes, size_t count, off_t at) { return NEXT(pread)(fd, bytes, cut(fd, count), at); }

/* Writes no more than the first of the given buffers. */
ssize_t pwritev64(int fd, const struct iovec *parts, int count, off64_t at) {
  return NEXT(pwrite64)(fd, parts[0].iov_base, cut(fd, parts[0].iov_len), at);
}
ssize_t pwritev(int fd, const struct iovec *parts, int count, off_t at) {
  return NEXT(pwrite)(fd, parts[0].iov_base, cut(fd, parts[0].iov_len), at);
}

// A preloaded library that makes a process see eight cores. With ZS3_TEST_BUSY set, it also makes
// each clock tick of a thread's CPU time count as a second, so that any work keeps a thread busy.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int sched_getaffinity(pid_t pid, size_t size, cpu_set_t *cores) {
  CPU_ZERO_S(size, cores);
  for (int core = 0; core < 8; core++) CPU_SET_S(core, size, cores);
  return 0;
}

// Hides a cgroup's CPU quota, which would also limit the number of cores that Deno reports.
int open64(const char *path, int flags, int mode) {
  if (strstr(path, "/cpu.max") != NULL || strstr(path, "/cpu.cfs_quota_us") != NULL) {
    errno = ENOENT;
    return -1;
  }
  return ((int (*)(const char *, int, ...))dlsym(RTLD_NEXT, "open64"))(path, flags, mode);
}

long sysconf(int name) {
  if (name == _SC_CLK_TCK && getenv("ZS3_TEST_BUSY") != NULL) return 1;
  return ((long (*)(int))dlsym(RTLD_NEXT, "sysconf"))(name);
}

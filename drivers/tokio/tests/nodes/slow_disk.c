// For LD_PRELOAD: delays each sync by the milliseconds in the file $LAG, or until it is removed.
// With $BUSY, the thread stays runnable meanwhile, like one that gets no CPU time.
// With $WRITES, the journal's writes are delayed instead.
// With $THREAD, only the thread whose name starts with it is delayed.
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

static void lag(void) {
    const char *path = getenv("LAG");
    FILE *file = fopen(path, "r");
    int ms = 0;
    if (!file) return;
    if (fscanf(file, "%d", &ms) != 1) ms = 0;
    fclose(file);
    while (getenv("BUSY") && access(path, F_OK) == 0) sched_yield();
    for (; ms > 0 && access(path, F_OK) == 0; ms -= 50) usleep(50000);
}

static void lag_sync(void) {
    const char *wanted = getenv("THREAD");
    char name[16] = {0};
    prctl(PR_GET_NAME, name);
    if (!getenv("WRITES") && (!wanted || strncmp(name, wanted, strlen(wanted)) == 0)) lag();
}

static void lag_write(int fd) {
    char link[32], path[4096] = {0};
    if (!getenv("WRITES")) return;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/journal/")) lag();
}

int fsync(int fd) { lag_sync(); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { lag_sync(); return syscall(SYS_fdatasync, fd); }
ssize_t write(int fd, const void *data, size_t size) { lag_write(fd); return syscall(SYS_write, fd, data, size); }
ssize_t pwrite64(int fd, const void *data, size_t size, off_t at) { lag_write(fd); return syscall(SYS_pwrite64, fd, data, size, at); }

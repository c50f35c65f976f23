// For LD_PRELOAD: delays each sync by the milliseconds in the file $LAG, or until it is removed.
// With $BUSY, the thread stays runnable meanwhile, like one that gets no CPU time.
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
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

int fsync(int fd) { lag(); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { lag(); return syscall(SYS_fdatasync, fd); }

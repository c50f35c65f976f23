// For LD_PRELOAD: delays each sync by the milliseconds in the file $LAG, or until it is removed.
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
    for (; ms > 0 && access(path, F_OK) == 0; ms -= 50) usleep(50000);
}

int fsync(int fd) { lag(); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { lag(); return syscall(SYS_fdatasync, fd); }

// Imitates the socket rules of macOS for `bare`, as a preloaded library. With -DPROBE, this is
// instead a program that fails unless these rules and the network of `bare` are in force.
#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

// The size of `sun_path` on macOS, which includes the final zero. Linux has 108 bytes.
enum { PATH_BYTES = 104 };

#ifndef PROBE

static int fail(int error) {
    errno = error;
    return -1;
}

static int is_too_long(const struct sockaddr *address, socklen_t size) {
    return size >= offsetof(struct sockaddr_un, sun_path) + PATH_BYTES &&
           address->sa_family == AF_UNIX &&
           !memchr(((const struct sockaddr_un *)address)->sun_path, 0, PATH_BYTES);
}

int bind(int fd, const struct sockaddr *address, socklen_t size) {
    return is_too_long(address, size) ? fail(EINVAL) : syscall(SYS_bind, fd, address, size);
}

int connect(int fd, const struct sockaddr *address, socklen_t size) {
    return is_too_long(address, size) ? fail(EINVAL) : syscall(SYS_connect, fd, address, size);
}

// A listener cannot be shut down.
int shutdown(int fd, int how) {
    int is_listener = 0;
    socklen_t size = sizeof is_listener;
    if (getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &is_listener, &size) != 0) return -1;
    return is_listener ? fail(ENOTCONN) : syscall(SYS_shutdown, fd, how);
}

// A connection that is closed in both directions has no peer address.
int getpeername(int fd, struct sockaddr *address, socklen_t *size) {
    struct pollfd watched = {.fd = fd};
    int is_closed = poll(&watched, 1, 0) == 1 && watched.revents & POLLHUP;
    return is_closed ? fail(EINVAL) : syscall(SYS_getpeername, fd, address, size);
}

#else

static int bind_ip(int fd, const char *ip) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {inet_addr(ip)}};
    return bind(fd, (struct sockaddr *)&address, sizeof address);
}

int main(void) {
    int tcp = socket(AF_INET, SOCK_STREAM, 0), local = socket(AF_UNIX, SOCK_STREAM, 0), pair[2];
    assert(bind_ip(tcp, "127.0.0.2") == -1 && errno == EADDRNOTAVAIL);
    assert(bind_ip(tcp, "127.0.0.1") == 0 && listen(tcp, 1) == 0);
    assert(shutdown(tcp, SHUT_RDWR) == -1 && errno == ENOTCONN);

    struct sockaddr_un path = {.sun_family = AF_UNIX};
    struct sockaddr *address = (struct sockaddr *)&path;
    socklen_t size = sizeof path;
    memset(path.sun_path, 'x', PATH_BYTES);
    assert(bind(local, address, size) == -1 && errno == EINVAL);
    assert(connect(local, address, size) == -1 && errno == EINVAL);

    assert(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0 && close(pair[1]) == 0);
    assert(getpeername(pair[0], address, &size) == -1 && errno == EINVAL);
    return 0;
}

#endif

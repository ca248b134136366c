// The linker's --wrap=NAME sends calls of NAME to __wrap_NAME, and calls of __real_NAME to the C library.
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "_cgo_export.h"

ssize_t __real_read(int fd, void *to, size_t n);
ssize_t __real_pread(int fd, void *to, size_t n, off_t off);

static int may_be_lazy(int fd, struct stat *info) {
	return fstat(fd, info) == 0 && info->st_mode == (S_IFREG | LAZY_MODE);
}

ssize_t __wrap_pread(int fd, void *to, size_t n, off_t off) {
	struct stat info;
	ssize_t got = off >= 0 && may_be_lazy(fd, &info) ? lazyRead(info.st_dev, info.st_ino, to, n, off) : LAZY_UNKNOWN;
	if (got == LAZY_UNKNOWN) {
		return __real_pread(fd, to, n, off);
	}
	if (got == LAZY_FAILED) {
		errno = EIO;
	}
	return got;
}

ssize_t __wrap_read(int fd, void *to, size_t n) {
	struct stat info;
	if (!may_be_lazy(fd, &info)) {
		return __real_read(fd, to, n);
	}
	ssize_t got = __wrap_pread(fd, to, n, lseek(fd, 0, SEEK_CUR));
	return got > 0 && lseek(fd, got, SEEK_CUR) < 0 ? -1 : got;
}

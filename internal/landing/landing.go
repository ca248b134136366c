// Package landing recognizes the files of a landing folder that are unfinished or have no records.
//
// Concurrency: all functions may be called at once. Durability: none.
package landing

import (
	"os"
	"path"
	"regexp"
	"strings"
	"syscall"
)

// A SkipReason says why a reader of a landing folder skips a file or a folder, and what to do about it.
type SkipReason string

// The reasons that the files source and SQL statements share.
const (
	HiddenName   SkipReason = "its name begins with a dot or an underscore: rename it if it has finished data"
	HiddenFolder SkipReason = "folders that begin with a dot or an underscore are for unfinished files: " +
		"name the folder in the path to read it"
	UploadName   SkipReason = "its name is that of an unfinished upload: rename it when it is complete"
	BeingWritten SkipReason = "it is still being written: read it again when it is complete"
	UnusualKey   SkipReason = "its key has an empty segment, a dot segment or an unsupported character: " +
		"copy the object to a plain key"
)

// IsUpload reports whether a file has the name that Hadoop, WinSCP or a browser uses during a transfer. A pattern that
// ends with the same extension asks for such files.
func IsUpload(name, pattern string) bool {
	ext := path.Ext(name)
	return (ext == "._COPYING_" || ext == ".filepart" || ext == ".crdownload") && !strings.HasSuffix(pattern, ext)
}

var bookkeeping = regexp.MustCompile(
	`^(_SUCCESS|_(common_|spark_)?metadata|_(started|committed)_.*|\..*\.crc|\.DS_Store|.*_\$folder\$)$`)

// IsBookkeeping reports whether a name is that of a marker or a checksum, which has no records.
func IsBookkeeping(name string) bool { return bookkeeping.MatchString(path.Base(name)) }

// Writing reports whether a process has a local file open for writing. It asks for a read lease, which the kernel
// refuses in that case. known is false for the files of other users, and on file systems without leases.
func Writing(name string) (now, known bool) {
	f, err := os.Open(name)
	if err != nil {
		return false, false
	}
	defer f.Close()
	_, _, no := syscall.Syscall(syscall.SYS_FCNTL, f.Fd(), syscall.F_SETLEASE, syscall.F_RDLCK)
	if no == 0 {
		_, _, no = syscall.Syscall(syscall.SYS_FCNTL, f.Fd(), syscall.F_SETLEASE, syscall.F_UNLCK)
	}
	if no == syscall.EAGAIN && isNetworkMount(f) { // these refuse every lease that their server has not delegated
		return false, false
	}
	return no == syscall.EAGAIN, no == 0 || no == syscall.EAGAIN
}

func isNetworkMount(f *os.File) bool {
	const nfs, cifs, smb2 = 0x6969, 0xff534d42, 0xfe534d42
	var mount syscall.Statfs_t
	return syscall.Fstatfs(int(f.Fd()), &mount) == nil && (mount.Type == nfs || mount.Type == cifs || mount.Type == smb2)
}

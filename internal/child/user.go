package child

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// Credentials returns what makes a process that of another user of the machine; nil: it is this
// process's own.
func Credentials(name string) (*syscall.Credential, error) {
	if name == "" {
		return nil, nil
	}
	u, err := user.Lookup(name)
	if err != nil {
		return nil, fmt.Errorf("processes of tasks are to run as %s: %w", name, err)
	}
	ids, err := u.GroupIds()
	var c syscall.Credential
	for _, id := range append([]string{u.Uid, u.Gid}, ids...) {
		n, nerr := strconv.ParseUint(id, 10, 32)
		err = errors.Join(err, nerr)
		c.Groups = append(c.Groups, uint32(n))
	}
	if err != nil {
		return nil, fmt.Errorf("groups of %s: %w", name, err)
	}
	c.Uid, c.Gid, c.Groups = c.Groups[0], c.Groups[1], c.Groups[2:]
	if os.Geteuid() != 0 && os.Geteuid() != int(c.Uid) {
		return nil, fmt.Errorf("processes of tasks are to run as %s, for which this one has to be started by root", name)
	}
	return &c, nil
}

// Give makes a folder and all in it a user's own.
func Give(dir string, to *syscall.Credential) error {
	if to == nil || os.Geteuid() != 0 {
		return nil
	}
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Lchown(path, int(to.Uid), int(to.Gid))
	})
}

// Environ is the environment of this process without the keys of the cluster, which are not those of the processes
// that it starts, and without its job manager, which takes task managers. WEIR_ENV is left out too, because it would
// send the weir commands of a task to another cluster.
func Environ() []string {
	return slices.DeleteFunc(os.Environ(), func(e string) bool {
		return slices.ContainsFunc([]string{"WEIR_SECRET", "WEIR_TLS", "WEIR_TOKEN", "WEIR_JOB_MANAGER", "WEIR_ENV="}, func(key string) bool { return strings.HasPrefix(e, key) })
	})
}

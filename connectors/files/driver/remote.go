package driver

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/internal/glob"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/internal/ftp"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/sftp"
)

// A fileServer is the client of an SFTP or FTP server.
type fileServer interface {
	Stat(name string) (fs.FileInfo, error)
	ReadDir(name string) ([]fs.FileInfo, error)
	Open(name string) (textfile.File, error)
	Create(name string) (output, error)
	Rename(from, to string) error
	Remove(name string) error
	MkdirAll(name string) error
	Close() error
}

type sftpServer struct{ *sftp.Server }

func (s sftpServer) Open(name string) (textfile.File, error) { return s.Server.Open(name) }
func (s sftpServer) Create(name string) (output, error)      { return s.Server.Create(name) }

// remote is the disk of a server. Its files' names are those there, or URLs without the user.
type remote struct {
	fileServer
	base string // scheme://host:port
}

// diskOf returns where a path leads, and the path there. It makes no connection.
func diskOf(stores objstore.Openers, o option.Set) (disk, string, error) {
	return diskAt(stores, o, "path", "")
}

// diskAt is diskOf for a path and an account whose options have other names.
func diskAt(stores objstore.Openers, o option.Set, option, prefix string) (disk, string, error) {
	name := o.Text(option)
	user, host, at, far, err := filesdecl.ServerPath(name)
	scheme, _, _ := strings.Cut(name, "://")
	switch {
	case err != nil || dataflow.CheckLocalPath(name) == nil:
		return local{}, name, err
	case !far:
		store, at := newObjects(stores, name)
		return store, at, nil
	case scheme != "sftp":
		s := ftp.New(ftp.Options{Address: host, User: user, Password: o.Secret(prefix + "password"), TLS: scheme == "ftps", Implicit: o.Switch(prefix + "implicit_tls"), CAFile: o.Text(prefix + "ca_file")})
		return remote{ftpServer{s}, scheme + "://" + host}, at, nil
	}
	s := sftp.New(sftp.Options{Address: host, User: user, Password: o.Secret(prefix + "password"), Key: o.Secret(prefix + "key"), HostKey: o.Text(prefix + "host_key"), KnownHosts: o.Text(prefix + "known_hosts")})
	return remote{sftpServer{s}, "sftp://" + host}, at, nil
}

// there returns a name as the server has it: /~/ is the user's home, where its names begin.
func (r remote) there(name string) string {
	name = strings.TrimPrefix(name, r.base)
	if home, ok := strings.CutPrefix(name, "/~/"); ok {
		return path.Join(".", home)
	}
	return path.Clean(name)
}

func (r remote) Find(pattern string) ([]found, error) { return r.Search(pattern, skipList{}) }

func (r remote) Search(pattern string, skipped skipList) ([]found, error) {
	if !strings.ContainsAny(pattern, "*?[") {
		info, err := r.Stat(pattern)
		if err != nil || !info.IsDir() {
			return []found{{r.base + pattern, info}}, err
		}
		pattern = strings.TrimSuffix(pattern, "/") + "/*"
	}
	if _, err := path.Match(pattern, ""); err != nil {
		return nil, err
	}
	if strings.HasSuffix(pattern, "/"+glob.Deep) {
		pattern += "/*"
	}
	out, err := r.match("/", strings.Split(pattern[1:], "/"), skipped)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return out, err
}

// match returns the files of a folder whose paths match the parts.
func (r remote) match(folder string, parts []string, skipped skipList) (out []found, err error) {
	for len(parts) > 1 && !strings.ContainsAny(parts[0], "*?[") {
		folder, parts = path.Join(folder, parts[0]), parts[1:]
	}
	infos, err := r.ReadDir(r.there(folder + "/"))
	if err != nil {
		return nil, err
	}
	below := func(folder string, parts []string) error {
		more, err := r.match(folder, parts, skipped)
		out = append(out, more...)
		// FTP does not tell a forbidden folder from a missing one.
		listed := len(parts) == 1 || glob.HasWildcard(parts[0])
		if errors.Is(err, fs.ErrPermission) || listed && errors.Is(err, fs.ErrNotExist) {
			skipped.addFolder(r.base+folder, err)
		}
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
			return nil
		}
		return err
	}
	next := parts[1:]
	deep := parts[0] == glob.Deep
	if deep {
		if err := below(folder, next); err != nil {
			return nil, err
		}
		next = parts
	}
	for _, info := range infos {
		name := path.Join(folder, info.Name())
		if _, unknown := info.(ftp.UnknownLine); unknown {
			skipped[r.base+folder+": "+info.Name()] = skip{why: unknownLine}
			continue
		}
		if deep && info.IsDir() && glob.Hidden(info.Name()) {
			skipped.addFolder(r.base+name, glob.ErrHidden)
		}
		if ok, _ := path.Match(parts[0], info.Name()); !ok || deep && glob.Hidden(info.Name()) { // the pattern was tried
			continue
		}
		if len(parts) == 1 {
			out = append(out, found{r.base + name, info})
			continue
		}
		if !info.IsDir() {
			continue
		}
		if err := below(name, next); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func (r remote) Stat(name string) (fs.FileInfo, error)   { return r.fileServer.Stat(r.there(name)) }
func (r remote) Open(name string) (textfile.File, error) { return r.fileServer.Open(r.there(name)) }
func (r remote) Create(name string) (output, error)      { return r.fileServer.Create(r.there(name)) }
func (r remote) Remove(name string) error                { return r.fileServer.Remove(r.there(name)) }
func (r remote) MkdirAll(name string) error              { return r.fileServer.MkdirAll(r.there(name)) }

// Rename says by fs.ErrNotExist that the file is gone: it may have been done before, and its answer lost. Servers
// say that in ways of their own.
func (r remote) Rename(from, to string) error {
	err := r.fileServer.Rename(r.there(from), r.there(to))
	if err == nil {
		return nil
	}
	if _, e := r.Stat(from); errors.Is(e, fs.ErrNotExist) {
		return e
	}
	return err
}

// Sync does nothing: the protocol has no word for it.
func (r remote) Sync(string) error { return nil }

func (r remote) Move(from, to string) error { return moveByRename(r, from, to) }

func moveByRename(d disk, from, to string) error {
	return freeName(to, func(to string) error {
		if _, err := d.Stat(to); !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
			return cmp.Or(err, fs.ErrExist) // some servers would replace it
		}
		err := d.Rename(from, to)
		if errors.Is(err, fs.ErrNotExist) {
			if _, e := d.Stat(to); e == nil {
				return nil
			}
		}
		return err
	})
}

func (r remote) Take(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	return write(r, to, in)
}

// write makes a file of what in has.
func write(d disk, to string, in io.Reader) error {
	out, err := d.Create(to)
	if err != nil {
		return err
	}
	if _, err = io.Copy(out, in); err == nil {
		err = out.Sync()
	}
	return errors.Join(err, out.Close())
}

package project

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/python"
	"github.com/weirstream/weir/taskmanager/pack"
)

// A folder gives access to the flows and SQL jobs of a project, and to no other file.
type folder struct {
	root      *os.Root
	config    *config.Config
	functions *python.Library
}

// open returns the folder as its project file describes it now. While that has mistakes, the last valid one counts.
func (w *Workspace) open() (f folder, err error) {
	if f.config, err = config.Read(w.Dir); err == nil {
		f.functions, err = python.Load(f.config)
	}
	if p := w.Project(); err != nil && p != nil {
		f.config, f.functions, err = p.Config, p.loader.functions, nil
	}
	if err != nil {
		return f, api.Wrap(api.Refused, err)
	}
	f.root, err = os.OpenRoot(w.Dir)
	return f, err
}

func (f folder) flows() (files []string, err error) {
	err = walk(f.config, func(s source, _ fs.DirEntry) error {
		if !jobfile.IsFlow(s.File) {
			return nil
		}
		if _, err := f.read(s.File); err == nil {
			files = append(files, s.File)
		}
		return nil
	})
	return files, err
}

// check refuses a path at which Load would not look for a job.
func (f folder) check(file string) error {
	refuse := func(why string) error { return api.Errorf(api.Refused, "%.300q cannot be edited here: %s", file, why) }
	switch {
	case !fs.ValidPath(file) || strings.ContainsAny(file, "\\\x00"):
		return refuse("give a path within the project's folder, with slashes and without dots for folders")
	case !jobfile.IsFlow(file) && !jobfile.IsSQL(file) || path.Base(file) == config.FileName:
		return refuse("only flows (.yaml) and SQL jobs (.sql) can")
	case isPassive(file) || f.functions.Owns(file):
		return refuse("the project does not take such a file for a job")
	}
	for at := file; at != "."; at = path.Dir(at) {
		if strings.HasPrefix(path.Base(at), ".") || isIgnored(f.config, at) || at != file && isForeign(source{File: at, Path: f.config.Path(at)}) {
			return refuse("the project skips " + at)
		}
		if info, err := f.root.Lstat(at); err == nil && !info.IsDir() && !info.Mode().IsRegular() {
			return refuse(at + " is a link or a special file")
		}
	}
	return nil
}

// read returns the text of a job.
func (f folder) read(file string) ([]byte, error) {
	if err := f.check(file); err != nil {
		return nil, err
	}
	info, err := f.root.Stat(file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, api.Errorf(api.NotFound, "the project has no file %s", file)
	case err != nil:
		return nil, err
	case info.Size() > maxFileBytes:
		return nil, api.Errorf(api.Refused, "%s has more than %d MiB: split it", file, maxFileBytes>>20)
	}
	text, err := f.root.ReadFile(file)
	if err != nil {
		return nil, err
	}
	converted, err := charset.Decode(file, text)
	if err != nil {
		return nil, api.Wrap(api.Refused, err)
	}
	return converted, checkText(file, converted)
}

func checkText(file string, text []byte) error {
	switch {
	case !utf8.Valid(text):
		return api.Errorf(api.Refused, "%s is not UTF-8: convert it with an editor", file)
	case definesJob(file, text):
		return nil
	case jobfile.IsSQL(file):
		return api.Errorf(api.Refused, "%s is not an SQL job: it has no materialized view, 'connector' or 'pipeline.name'", file)
	}
	return api.Errorf(api.Refused, "%s is not a flow: it does not begin with flow: NAME", file)
}

// Read returns a flow or an SQL job.
func (w *Workspace) Read(file string) (api.WorkspaceFile, error) {
	f, err := w.open()
	if err != nil {
		return api.WorkspaceFile{}, err
	}
	defer f.root.Close()
	text, err := f.read(file)
	if err != nil {
		return api.WorkspaceFile{}, err
	}
	return api.WorkspaceFile{Path: file, Text: string(text), Digest: pack.Sum(text)}, nil
}

// Save writes a flow or an SQL job, if its file still has the digest. It returns the path with the new digest.
func (w *Workspace) Save(file api.WorkspaceFile) (saved api.WorkspaceFile, err error) {
	f, err := w.open()
	if err != nil {
		return saved, err
	}
	defer f.root.Close()
	w.saving.Lock()
	defer w.saving.Unlock()
	old, err := f.read(file.Path)
	switch missing := errors.Is(err, api.NotFound); {
	case missing && file.Digest != "":
		return saved, api.Errorf(api.Conflict, "%s was removed since it was read: save it without a digest to create it again", file.Path)
	case missing:
	case err != nil:
		return saved, err
	case file.Digest == "":
		return saved, api.Errorf(api.Conflict, "%s exists already: open it, or choose another name", file.Path)
	case file.Digest != pack.Sum(old):
		return saved, api.Errorf(api.Conflict, "%s has changed since it was read: open it again", file.Path)
	}
	text := []byte(file.Text)
	if err := checkText(file.Path, text); err != nil {
		return saved, err
	}
	return api.WorkspaceFile{Path: file.Path, Digest: pack.Sum(text)}, f.write(file.Path, text)
}

// write creates or replaces a file atomically, and keeps its mode.
func (f folder) write(file string, text []byte) error {
	if err := f.root.MkdirAll(path.Dir(file), 0o777); err != nil {
		return err
	}
	temporary := path.Join(path.Dir(file), ".weir-"+rand.Text()) // hidden, so that weir dev does not load it
	out, err := f.root.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	if old, missing := f.root.Stat(file); missing == nil {
		err = out.Chmod(old.Mode().Perm())
	}
	if err == nil {
		_, err = out.Write(text)
	}
	if err = errors.Join(err, out.Sync(), out.Close()); err == nil {
		err = f.root.Rename(temporary, file)
	}
	if err != nil {
		return errors.Join(err, f.root.Remove(temporary))
	}
	return nil
}

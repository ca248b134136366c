package bundle

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// maxEntries bounds the walk of a folder that has few files to ship, or many links.
const maxEntries = 10 * MaxFiles

// Options say what a bundle has, beyond the usual rules.
type Options struct {
	Keep    []string // files that it has in any case, relative to the folder and with slashes
	Private []string // files and folders with secrets, which it never has; they need not exist
	// Checkout is the top of a fresh git checkout that contains the folder. Links may lead anywhere in it, and
	// .gitignore does not apply, because all of its files are tracked.
	Checkout string
}

// A Listing says which files of a folder its bundle has.
type Listing struct {
	Dir     string // absolute, without links
	Files   []File // sorted by name
	Omitted []Omission
}

// A File is one of a bundle.
type File struct {
	Name       string // relative to the folder, with slashes
	Size       int64
	Executable bool
}

// An Omission is a file that a bundle leaves out, or a folder if Name ends with a slash.
type Omission struct {
	Name, Reason string
	Warn         bool // users may not expect it
}

// Path returns the path by which this process opens a file of the folder.
func (l *Listing) Path(name string) string { return filepath.Join(l.Dir, filepath.FromSlash(name)) }

// Warnings describes the omissions that users may not expect.
func (l *Listing) Warnings() (all []string) {
	for _, o := range l.Omitted {
		if o.Warn {
			all = append(all, fmt.Sprintf("%s is not shipped: %s", o.Name, o.Reason))
		}
	}
	return all
}

// List finds the files of a folder's bundle. It stops as soon as they exceed a limit.
func List(dir string, o Options) (*Listing, error) {
	dir, err := resolve(dir)
	if err != nil {
		return nil, err
	}
	w := &walker{Listing: Listing{Dir: dir}, top: dir, tracked: o.Checkout != ""}
	if w.tracked {
		if w.top, err = resolve(o.Checkout); err != nil {
			return nil, err
		}
		if !within(w.top, dir) {
			return nil, fmt.Errorf("the DAG folder is a link to %s, outside the repository: name a folder inside it", dir)
		}
	}
	for _, name := range o.Private {
		if at, err := resolve(name); name != "" && err == nil {
			w.private = append(w.private, at)
		}
	}
	rules, err := ignoresAbove(dir)
	if err == nil {
		err = w.walk("", []string{dir}, rules)
	}
	if err == nil {
		err = w.keep(o.Keep)
	}
	if err != nil {
		return nil, err
	}
	slices.SortFunc(w.Files, func(a, b File) int { return strings.Compare(a.Name, b.Name) })
	return &w.Listing, nil
}

func resolve(name string) (string, error) {
	at, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(at)
}

func within(dir, at string) bool {
	relative, err := filepath.Rel(dir, at)
	return err == nil && filepath.IsLocal(relative)
}

type walker struct {
	Listing
	top     string // links stay below it
	tracked bool
	private []string
	entries int
	bytes   int64
}

// walk lists a folder. open has the resolved paths of the folders that lead to it, and its own.
func (w *walker) walk(dir string, open []string, rules ignores) error {
	entries, err := os.ReadDir(w.Path(dir))
	if err == nil {
		rules, err = rules.enter(w.Path(dir))
	}
	if err != nil {
		return fmt.Errorf("the DAG folder cannot be read: %w: correct that, or list it in %s", err, IgnoreFile)
	}
	if w.entries += len(entries); w.entries > maxEntries {
		return w.tooLarge(fmt.Sprintf("%d entries", maxEntries), dir)
	}
	for _, e := range entries {
		name, target := path.Join(dir, e.Name()), filepath.Join(open[len(open)-1], e.Name())
		info, err := os.Stat(target)
		if err == nil && e.Type()&fs.ModeSymlink != 0 {
			target, err = filepath.EvalSymlinks(target)
		}
		isDir := err == nil && info.IsDir()
		reason, included := w.ignored(w.Path(name), isDir, rules)
		warn := reason == ""
		if warn && err != nil {
			reason = "it is a broken link, or cannot be read"
		} else if warn {
			reason = w.unfit(name, target, info, open, included)
		}
		switch {
		case reason != "":
			if isDir {
				name += "/"
			}
			w.Omitted = append(w.Omitted, Omission{name, reason, warn})
			continue
		case isDir:
			err = w.walk(name, append(open, target), rules)
		default:
			err = w.add(name, info)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ignored returns why a pattern or a default leaves out a path, and whether IgnoreFile asks for it.
func (w *walker) ignored(at string, isDir bool, rules ignores) (reason string, included bool) {
	byWeir, included := rules.weir.Match(at, isDir)
	byGit, _ := rules.git.Match(at, isDir)
	switch name := filepath.Base(at); {
	case name == ".git" || name == "__pycache__":
		reason = Generated
	case included:
	case byWeir:
		reason = "it is listed in " + IgnoreFile
	case strings.HasPrefix(name, "."):
		reason = "it is hidden"
	case byGit && !w.tracked:
		reason = "it is listed in .gitignore"
	case !isDir:
	case name == "node_modules" || exists(at, "pyvenv.cfg") || exists(at, "conda-meta"):
		reason = "it has installed packages"
	case name == "weir-data" || exists(at, "raft/log.db"):
		reason = "it has the data of a cluster"
	}
	return reason, included
}

// Generated is the reason for leaving out the folders of git and of Python's bytecode.
const Generated = "it is generated"

// unfit returns why a file or a folder is left out although nothing ignores it.
func (w *walker) unfit(name, target string, info fs.FileInfo, open []string, included bool) string {
	cure := fmt.Sprintf(" (to ship it, add !/%s to %s)", name, IgnoreFile)
	switch {
	case slices.ContainsFunc(w.private, func(at string) bool { return within(at, target) }):
		return "it has Weir's secrets"
	case !info.IsDir() && !info.Mode().IsRegular():
		return "it is not a regular file"
	case !validName(name):
		return "its name is too long, or not UTF-8"
	case slices.Contains(open, target):
		return "it is a link to a folder that contains it"
	case !within(w.top, target):
		return "it is a link that leaves the folder"
	case included:
	case info.IsDir() && path.Base(name) == "secrets" && !exists(target, "__init__.py"),
		path.Base(name) == "secret" && exists(filepath.Dir(target), "ca.pem"): // as weir ca writes them
		return "it seems to have secrets" + cure
	case !info.IsDir() && isPrivateKey(target):
		return "it is a private key" + cure
	}
	return ""
}

var privateKey = regexp.MustCompile(`^-----BEGIN [A-Z ]*PRIVATE KEY-----`)

func isPrivateKey(file string) bool {
	f, err := os.Open(file)
	if err != nil {
		return false // Pack reports it
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, 64))
	return err == nil && privateKey.Match(head)
}

func (w *walker) add(name string, info fs.FileInfo) error {
	w.Files = append(w.Files, File{name, info.Size(), info.Mode()&0o100 != 0})
	w.bytes += info.Size()
	switch {
	case w.bytes > MaxBytes:
		return w.tooLarge(fmt.Sprintf("%d MiB", MaxBytes>>20), name)
	case len(w.Files) > MaxFiles:
		return w.tooLarge(fmt.Sprintf("%d files", MaxFiles), name)
	}
	return nil
}

func (w *walker) tooLarge(limit, at string) error {
	return fmt.Errorf("the DAG folder %s has more than %s, a limit that was reached at %s: move the DAGs to a folder of their own, or list what they do not need in %s",
		w.Dir, limit, path.Clean(at), IgnoreFile)
}

// keep adds the files that the walk has left out.
func (w *walker) keep(names []string) error {
	listed := map[string]bool{}
	for _, f := range w.Files {
		listed[f.Name] = true
	}
	for _, name := range names {
		if listed[name] {
			continue
		}
		info, err := os.Stat(w.Path(name))
		if err != nil {
			return err
		}
		if !validName(name) || !info.Mode().IsRegular() {
			return fmt.Errorf("%s is not a regular file in the DAG folder %s", name, w.Dir)
		}
		if err := w.add(name, info); err != nil {
			return err
		}
		listed[name] = true
	}
	w.Omitted = slices.DeleteFunc(w.Omitted, func(o Omission) bool { return listed[o.Name] })
	return nil
}

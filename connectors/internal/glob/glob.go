// Package glob finds files by patterns of the shell in which ** stands for any number of folders, also for none. It
// passes over folders whose names begin with a dot or an underscore: there lies what is not ready.
//
// Concurrency: all functions may be called at once. Durability: none.
package glob

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Deep is the part of a pattern that stands for folders.
const Deep = "**"

// Match tells whether a pattern without faults is one for a path. Deep at its end finds all files.
func Match(pattern, name string) bool {
	return match(strings.Split(pattern, "/"), strings.Split(name, "/"))
}

func match(pattern, name []string) bool {
	for ; len(pattern) > 0; pattern, name = pattern[1:], name[1:] {
		if pattern[0] == Deep && len(pattern) > 1 {
			return match(pattern[1:], name) || len(name) > 1 && !Hidden(name[0]) && match(pattern, name[1:])
		}
		if pattern[0] == Deep {
			return !slices.ContainsFunc(name[:max(0, len(name)-1)], Hidden)
		}
		if len(name) == 0 {
			return false
		}
		if ok, _ := path.Match(pattern[0], name[0]); !ok {
			return false
		}
	}
	return len(name) == 0
}

// Hidden tells whether a name is one of what is not ready.
func Hidden(name string) bool { return strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_") }

// Files returns the files of this machine that a pattern finds, in order. Like filepath.Glob it passes over folders
// that it cannot read.
func Files(pattern string) ([]string, error) { return Search(pattern, func(string, error) {}) }

// The reasons for which Deep does not enter a folder that could be read.
var (
	ErrHidden = errors.New("the folder is hidden")
	ErrLink   = errors.New("** does not follow links to folders")
)

// Search is Files, and calls skipped for each folder that it does not search.
func Search(pattern string, skipped func(folder string, why error)) ([]string, error) {
	head, tail, deep := strings.Cut("/"+pattern, "/"+Deep)
	if !deep || tail != "" && tail[0] != '/' {
		all, err := filepath.Glob(pattern)
		slices.Sort(all)
		reportUnreadable(pattern, skipped)
		return all, err
	}
	if _, err := path.Match(pattern, ""); err != nil {
		return nil, err
	}
	roots := []string{"."}
	if strings.HasPrefix(pattern, "/") {
		roots[0] = "/"
	}
	if head = strings.TrimPrefix(head, "/"); head != "" {
		roots, _ = filepath.Glob(head) // it was tried
		reportUnreadable(head, skipped)
	}
	var all []string
	for _, root := range roots {
		_ = filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
			switch rel, _ := filepath.Rel(root, name); {
			case errors.Is(err, fs.ErrNotExist):
				return fs.SkipDir
			case err != nil:
				skipped(name, err)
				return fs.SkipDir
			case entry.IsDir() && name != root && Hidden(entry.Name()) && !asksFor(strings.Split(tail, "/"), entry.Name()):
				skipped(name, ErrHidden)
				return fs.SkipDir
			case entry.Type() == fs.ModeSymlink && isFolder(name):
				skipped(name, ErrLink)
			case !entry.IsDir() && Match(Deep+tail, filepath.ToSlash(rel)):
				all = append(all, name)
			}
			return nil
		})
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// asksFor reports whether a part of a pattern names a hidden folder.
func asksFor(parts []string, folder string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return Hidden(part) && Match(part, folder) })
}

func isFolder(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}

// reportUnreadable finds the folders that filepath.Glob ignores because it cannot open them.
func reportUnreadable(pattern string, skipped func(string, error)) {
	for HasWildcard(pattern) {
		pattern = filepath.Dir(pattern)
		names, _ := filepath.Glob(pattern) // the caller reports a bad pattern
		for _, name := range names {
			if !isFolder(name) {
				continue
			}
			f, err := os.Open(name)
			if err != nil {
				skipped(name, err)
				continue
			}
			f.Close()
		}
	}
}

// HasWildcard reports whether a path is a pattern.
func HasWildcard(pattern string) bool { return strings.ContainsAny(pattern, "*?[") }

// HiddenFolder returns the first hidden folder on the way to a file that a pattern or a folder's path has found, or "".
// A folder does not count if the pattern asks for it, as _old and _* do, or if it is a partition such as _day=1.
func HiddenFolder(pattern, name string) string {
	if !strings.Contains(name, "/.") && !strings.Contains(name, "/_") {
		return ""
	}
	parts := strings.Split(strings.TrimSuffix(path.Clean(pattern), "/"), "/")
	folders := strings.Split(path.Dir(name), "/")
	i := 0
	for i < len(parts) && i < len(folders) && parts[i] == folders[i] {
		i++
	}
	parts = parts[i:]
	if len(parts) > 0 && !HasWildcard(parts[0]) { // the pattern is the file itself, or leads elsewhere
		return ""
	}
	for ; i < len(folders); i++ {
		folder := folders[i]
		if Hidden(folder) && !asksFor(parts, folder) && (folder[0] == '.' || !strings.Contains(folder, "=")) {
			return strings.Join(folders[:i+1], "/")
		}
	}
	return ""
}

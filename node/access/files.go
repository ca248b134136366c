package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/node/datasets"
)

// This file decides which files and URLs the job of a user may name. A job opens files with the credentials of its
// node, so without these checks it could read a restricted table, a checkpoint or a secret as a plain file. The checks
// apply as soon as the lake has a grant. They do not cover FTP and SFTP servers.
//
// Invariant: access is decided on the canonical path, after symbolic links, URL escapes and wildcards are resolved, and
// never on the text that the user wrote. A location that cannot be resolved is refused. For a canonical path:
//
//   - The cluster's own files and the lake's internal folders are refused.
//   - A path inside the lake needs the right on its database.
//   - Any other path must be inside a location that the setting files.allow lists.

// allowedFilesSetting lists the folders and URLs that the jobs of all users may use despite grants. It is an
// allowlist, because a job manager does not know where task managers and brokers keep their data.
const allowedFilesSetting = "files.allow"

// FileRules say which files outside the lake the jobs of users may name. Jobs open them with the node's own access.
type FileRules struct {
	Allowed []string // folders and URLs that jobs may use
	Own     []string // the cluster's own locations, which are refused even inside Allowed
	Secrets string   // the folder that holds the secrets
}

// NewFileRules returns the rules for a cluster, given its settings and the locations of its data folder, its secrets
// and its checkpoint store.
func NewFileRules(settings map[string]string, dir, secrets, checkpoints string) FileRules {
	return FileRules{allowedLocations(settings), []string{dir, secrets, datasets.Normalize(checkpoints)}, secrets}
}

func allowedLocations(settings map[string]string) (all []string) {
	for location := range strings.SplitSeq(settings[allowedFilesSetting], ",") {
		location = strings.TrimSpace(location)
		if location != "" {
			all = append(all, location)
		}
	}
	return all
}

// CheckSettings returns an error if the setting with the allowed files is malformed.
func CheckSettings(settings map[string]string) error {
	for _, location := range allowedLocations(settings) {
		if !isURL(location) && !filepath.IsAbs(location) || strings.ContainsAny(location, wildcards) {
			return fmt.Errorf("the setting %s has %q: want absolute folders or URLs, without wildcards, options or "+
				"secrets, and with commas between them", allowedFilesSetting, secret.WithoutLogin(location))
		}
	}
	return nil
}

// wildcards are the characters that start the variable part of a glob pattern or a path template.
const wildcards = `*?[{%\`

func isURL(location string) bool { return strings.Contains(location, "://") }

// splitLocation splits a location into its store (scheme://host, or "" for the local file system) and its path. It
// drops the credentials, the query and the fragment of a URL, and unescapes the path.
func splitLocation(location string) (store, name string) {
	scheme, rest, ok := strings.Cut(location, "://")
	if !ok {
		return "", location
	}
	rest, _, _ = strings.Cut(rest, "?")
	rest, _, _ = strings.Cut(rest, "#")
	host, name, _ := strings.Cut(rest, "/")
	if plain, err := url.PathUnescape(name); err == nil {
		name = plain
	}
	// A name without a password stays, because in Azure's URLs it is the container.
	if login, after, ok := strings.Cut(host, "@"); ok && strings.Contains(login, ":") {
		host = after
	}
	switch scheme = strings.ToLower(scheme); scheme {
	case "file":
		return "", "/" + name
	case "s3a":
		scheme = "s3"
	}
	return scheme + "://" + host, "/" + name
}

// canonicalPath returns the cleaned location with local symbolic links resolved. The result ends in a slash, so that "a
// contains b" is a prefix test, and /data/a/ is not taken to contain /data/ab/.
func canonicalPath(location string) string {
	store, name := splitLocation(location)
	if store == "" {
		name = followLinks(name)
	}
	return store + strings.TrimSuffix(path.Clean(name), "/") + "/"
}

// followLinks resolves the symbolic links in the longest prefix of a path that exists, and appends the rest.
func followLinks(name string) string {
	if !filepath.IsAbs(name) {
		dir, _ := os.Getwd() // on an error, no relative path can be opened anyway
		name = dir + "/" + name
	}
	if resolved, err := filepath.EvalSymlinks(name); err == nil {
		return resolved
	}
	name = filepath.Clean(name)
	return filepath.Join(followLinks(filepath.Dir(name)), filepath.Base(name))
}

// patternRoot returns the canonical path that contains everything a pattern can match. For /in/2024-*/x.csv that is
// /in/. It refuses a pattern whose target the job manager cannot determine.
func patternRoot(pattern string) (string, error) {
	store, name := splitLocation(pattern)
	hasDotDot := slices.Contains(strings.Split(strings.ReplaceAll(name, `\`, ""), "/"), "..")
	if hasDotDot || !path.IsAbs(name) || secret.Refers(name) || store != "" && strings.Contains(pattern, "#") {
		return "", api.Errorf(api.Forbidden, "the job manager cannot tell where that leads: "+
			"write an absolute path or a URL, without .. or #, and without secrets that only task managers have")
	}
	i := strings.IndexAny(name, wildcards)
	if i >= 0 {
		// The "x" stands for the wildcard, so that Dir drops exactly the element that contains it.
		name = path.Dir(name[:i] + "x")
	}
	return canonicalPath(store + name), nil
}

// checkFiles returns an error unless the user has a right on all files that a path or a pattern can match.
func (p *Permit) checkFiles(pattern string, need catalog.Right) error {
	scheme, _, _ := strings.Cut(pattern, "://")
	// A file server has logins of its own, so the grants do not cover it.
	hasLogin := isURL(pattern) && slices.Contains([]string{"sftp", "ftp", "ftps"}, scheme)
	if !p.rights.AnyClosed() || hasLogin {
		return nil
	}
	root, err := patternRoot(pattern)
	if err != nil {
		return err
	}
	return p.checkPath(root, need, map[string]bool{})
}

// checkPath checks a right on a canonical path and on the targets of all symbolic links below it. seen holds the paths
// that were already visited, which ends cycles of links.
func (p *Permit) checkPath(target string, need catalog.Right, seen map[string]bool) error {
	if seen[target] {
		return nil
	}
	seen[target] = true
	rest, inLake := strings.CutPrefix(target, canonicalPath(string(p.lake)))
	top, _, _ := strings.Cut(rest, "/")
	contains := func(folder string) bool { return strings.HasPrefix(target, canonicalPath(folder)) }
	switch {
	case p.overlapsClusterFiles(target), inLake && strings.IndexAny(top, "_.") == 0:
		// The lake's internal folders, such as _trash, start with "_" or ".", and hold rows of any database.
		return errClusterFiles()
	case inLake && p.rights.Databases[catalog.Top(top)] == nil: // it may be a table of the default database
		return p.rights.May(p.who, catalog.Default, need)
	case inLake:
		return p.rights.May(p.who, top, need)
	case !slices.ContainsFunc(p.files.Allowed, contains):
		return api.Errorf(api.Forbidden, "this cluster has grants, so files outside its lake are closed to all but "+
			"admins: an admin can open a folder or a URL with the cluster setting %s", allowedFilesSetting)
	case isURL(target) || p.skipLinkScan:
		return nil
	}
	// A link inside an allowed folder could lead out of it, so each target is checked too. Entries that are missing or
	// unreadable are skipped, because this node could not follow links in them either.
	return filepath.WalkDir(filepath.Clean(target), func(name string, entry fs.DirEntry, walkErr error) error {
		if walkErr != nil || entry.Type() != fs.ModeSymlink {
			return nil
		}
		if _, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) {
			return api.Errorf(api.Forbidden, "the link %s is broken, and may come to lead anywhere: remove it", name)
		}
		if err := p.checkPath(canonicalPath(name), need, seen); err != nil {
			return fmt.Errorf("the link %s: %w", name, err)
		}
		return nil
	})
}

func errClusterFiles() error {
	return api.Errorf(api.Forbidden, "that includes the cluster's own files, which only an admin may use: "+
		"name a table, or another folder")
}

// overlapsClusterFiles reports whether a canonical path contains the whole lake, or overlaps one of FileRules.Own.
func (p *Permit) overlapsClusterFiles(target string) bool {
	lake := canonicalPath(string(p.lake))
	return strings.HasPrefix(lake, target) || slices.ContainsFunc(p.files.Own, func(own string) bool {
		own = canonicalPath(own)
		// The lake may lie inside a folder of the cluster, as the default lake does in --dir. That does not make its
		// tables the cluster's own files.
		if strings.HasPrefix(target, lake) && strings.HasPrefix(lake, own) {
			return false
		}
		return strings.HasPrefix(target, own) || strings.HasPrefix(own, target)
	})
}

// checkTableTarget checks a right on the table that a name in the lake really leads to. Through a symbolic link or the
// escapes of a URL, that can be another table than the name suggests.
func (p *Permit) checkTableTarget(ctx context.Context, table string, need catalog.Right) error {
	if driver.IsName(table) {
		table = path.Join(datasets.SplitTable(table)...)
	}
	location, err := driver.Locate(table, datasets.Normalize(string(p.lake)))
	if err != nil {
		return err
	}
	if _, err := patternRoot(location); err != nil {
		return err
	}
	target := canonicalPath(location)
	if p.overlapsClusterFiles(target) {
		return errClusterFiles()
	}
	rest, inLake := strings.CutPrefix(target, canonicalPath(string(p.lake)))
	if !inLake { // the lake's administrator has moved the table to another disk
		return nil
	}
	return p.checkTable(catalog.Unobserved(ctx), datasets.SplitTable(strings.TrimSuffix(rest, "/")), need)
}

// checkAnyFileAccess checks a part of a job that can open any file, such as an external program. With grants, that
// is allowed only if files.allow contains "/". what describes the part for the error.
func (p *Permit) checkAnyFileAccess(what string) error {
	if !p.rights.AnyClosed() || slices.Contains(p.files.Allowed, "/") {
		return nil
	}
	return api.Errorf(api.Forbidden, "%s can open any file of a node, and this cluster has grants: "+
		"ask an admin to submit the job, or to add / to the cluster setting %s", what, allowedFilesSetting)
}

// modifiedByFileSource returns the locations that a file source writes: its input, if it deletes or moves the files
// that it has read, and the folder that it moves them to.
func modifiedByFileSource(options map[string]string) (all []spec.Dataset) {
	if cmp.Or(options["after"], "keep") != "keep" {
		all = append(all, spec.Dataset{Kind: spec.Files, Name: options["path"]})
	}
	to := options["move_to"]
	if to != "" {
		store, _ := splitLocation(options["path"])
		all = append(all, spec.Dataset{Kind: spec.Files, Name: store + to})
	}
	return all
}

// secretsByPath returns a reference for each secret whose file a text names by path, as the option for a private key or
// a keytab does. Naming the file then needs the same grant as referring to the secret.
func (r FileRules) secretsByPath(text string) (refs []string) {
	if plain, err := url.PathUnescape(text); err == nil {
		text = plain
	}
	for word := range strings.FieldsFuncSeq(text, func(c rune) bool { return strings.ContainsRune("\"'=&;,: \t\n", c) }) {
		if !strings.Contains(word, "/") || len(word) > maxPath {
			continue
		}
		// A relative path that does not exist may be any text, even a password.
		if _, err := os.Stat(word); err != nil && !filepath.IsAbs(word) {
			continue
		}
		target := canonicalPath(word)
		if strings.HasPrefix(target, canonicalPath(r.Secrets)) {
			refs = append(refs, "secret:"+path.Base(target))
		}
	}
	return refs
}

// maxPath is the length of the longest path that Linux opens.
const maxPath = 4096

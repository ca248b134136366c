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

// This file decides which files and URLs a user's job may name while the lake has grants. Without it, a job could read
// a closed table, the checkpoints or a secret as plain files. Every location is first resolved to the place that it
// really leads to, through links, escapes and wildcards. A location that cannot be resolved is refused.

// allowedFilesSetting is the setting with the folders and URLs that everybody's jobs may use while the lake is strict. It
// lists what is open, because a job manager does not know where task managers and brokers keep their data.
const allowedFilesSetting = "files.allow"

// FileRules say which files outside the lake the jobs of users may name. Jobs open them with the node's own access.
type FileRules struct {
	Allowed []string // folders and URLs
	Own     []string // those of the cluster, which stay closed within Allowed
	Secrets string   // their folder
}

// NewFileRules returns the rules of a cluster with some settings, its data folder, its folder of secrets and its
// checkpoint store.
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

// wildcards begin the part of a path that a pattern or a template fills in.
const wildcards = `*?[{%\`

func isURL(location string) bool { return strings.Contains(location, "://") }

// splitLocation returns the store of a location, which is "" for this machine, and the path in it.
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
	if login, after, ok := strings.Cut(host, "@"); ok && strings.Contains(login, ":") { // or else Azure's container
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

// canonicalPath returns where a location leads, with a final slash, so that what contains it is a prefix.
func canonicalPath(location string) string {
	store, name := splitLocation(location)
	if store == "" {
		name = followLinks(name)
	}
	return store + strings.TrimSuffix(path.Clean(name), "/") + "/"
}

// followLinks resolves the part of a path that exists.
func followLinks(name string) string {
	if !filepath.IsAbs(name) {
		dir, _ := os.Getwd() // without one, no relative path can be opened
		name = dir + "/" + name
	}
	if resolved, err := filepath.EvalSymlinks(name); err == nil {
		return resolved
	}
	name = filepath.Clean(name)
	return filepath.Join(followLinks(filepath.Dir(name)), filepath.Base(name))
}

// patternRoot returns the realPlace that contains all that a pattern can match.
func patternRoot(pattern string) (string, error) {
	store, name := splitLocation(pattern)
	hasDotDot := slices.Contains(strings.Split(strings.ReplaceAll(name, `\`, ""), "/"), "..")
	if hasDotDot || !path.IsAbs(name) || secret.Refers(name) || store != "" && strings.Contains(pattern, "#") {
		return "", api.Errorf(api.Forbidden, "the job manager cannot tell where that leads: "+
			"write an absolute path or a URL, without .. or #, and without secrets that only task managers have")
	}
	i := strings.IndexAny(name, wildcards)
	if i >= 0 {
		name = path.Dir(name[:i] + "x")
	}
	return canonicalPath(store + name), nil
}

// checkFiles decides on a path or a pattern.
func (p *Permit) checkFiles(pattern string, need catalog.Right) error {
	scheme, _, _ := strings.Cut(pattern, "://")
	hasLogin := isURL(pattern) && slices.Contains([]string{"sftp", "ftp", "ftps"}, scheme)
	if !p.rights.Strict() || hasLogin {
		return nil
	}
	root, err := patternRoot(pattern)
	if err != nil {
		return err
	}
	return p.checkPath(root, need, map[string]bool{})
}

// checkPath decides on a realPlace, and on the links in it. seen has those that are decided.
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
	// What is missing or unreadable here has no links that this node could follow.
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

// overlapsClusterFiles reports whether a realPlace contains the whole lake, or overlaps the cluster's other files.
func (p *Permit) overlapsClusterFiles(target string) bool {
	lake := canonicalPath(string(p.lake))
	return strings.HasPrefix(lake, target) || slices.ContainsFunc(p.files.Own, func(own string) bool {
		own = canonicalPath(own)
		if strings.HasPrefix(target, lake) && strings.HasPrefix(lake, own) { // as the default lake is in --dir
			return false
		}
		return strings.HasPrefix(target, own) || strings.HasPrefix(own, target)
	})
}

// checkTableTarget decides on what the location of a table in the lake leads to, by a link or by the escapes of a URL.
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
	if !inLake { // whoever keeps the lake has moved the table to another disk
		return nil
	}
	return p.checkTable(catalog.Unobserved(ctx), datasets.SplitTable(strings.TrimSuffix(rest, "/")), need)
}

// checkAnyFileAccess decides on a part of a job that does not name the files that it opens.
func (p *Permit) checkAnyFileAccess(what string) error {
	if !p.rights.Strict() || slices.Contains(p.files.Allowed, "/") {
		return nil
	}
	return api.Errorf(api.Forbidden, "%s can open any file of a node, and this cluster has grants: "+
		"ask an admin to submit the job, or to add / to the cluster setting %s", what, allowedFilesSetting)
}

// modifiedByFileSource returns what a source of files changes when it has read one.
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

// secretsByPath returns the secrets whose files a text names, as the option for a private key or a keytab does.
func (r FileRules) secretsByPath(text string) (refs []string) {
	if plain, err := url.PathUnescape(text); err == nil {
		text = plain
	}
	for word := range strings.FieldsFuncSeq(text, func(c rune) bool { return strings.ContainsRune("\"'=&;,: \t\n", c) }) {
		if !strings.Contains(word, "/") || len(word) > maxPath {
			continue
		}
		if _, err := os.Stat(word); err != nil && !filepath.IsAbs(word) { // it may be any text, even a password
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

package objstore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
)

// An Opener opens the store that a URL of its scheme names.
type Opener func(ctx context.Context, u *url.URL) (Store, error)

// Openers maps URL schemes to drivers. The binary fills it with the cloud drivers
// it links, so that this package depends on none of them:
//
//	objstore.Openers{"s3": s3.Open}
type Openers map[string]Opener

// optional has the drivers of optional parts, which register themselves in the programs that link them.
var optional = Openers{}

// Register adds the driver of an optional part. It may be called only while packages are initialized.
func Register(scheme string, open Opener) { optional[scheme] = open }

// Registered returns the drivers that Register has added. The map belongs to the caller.
func Registered() Openers { return maps.Clone(optional) }

// Open opens the store that location names:
//
//	/path, path, file:///path   a folder, made if it is absent
//	file:///path?sync=off       the same without fsync, for caches
//	mem://                      a new, empty store in memory
//	s3://bucket/prefix?...      and others: a scheme of openers
func (o Openers) Open(ctx context.Context, location string) (Store, error) {
	if location == "" {
		return nil, fmt.Errorf("objstore: open: the location is empty: name a folder or a URL")
	}
	if !strings.Contains(location, "://") {
		return OpenFolder(location, FolderOptions{})
	}
	u, err := url.Parse(location)
	if err != nil {
		if ue, ok := errors.AsType[*url.Error](err); ok {
			err = ue.Err // without the URL, which may hold a secret
		}
		return nil, fmt.Errorf("objstore: open %s: %w", Redact(location), err)
	}
	switch u.Scheme {
	case "file":
		return openFileURL(u)
	case "mem":
		return NewMem(nil), nil
	}
	open := o[u.Scheme]
	if open == nil {
		known := append([]string{"file", "mem"}, slices.Collect(maps.Keys(o))...)
		slices.Sort(known)
		return nil, fmt.Errorf("objstore: open %s: no driver for %s://: want one of %s, or a path", Redact(location), u.Scheme, strings.Join(known, ", "))
	}
	if strings.Contains(location, "#") {
		return nil, fmt.Errorf("objstore: open %s: a URL ends at #, so this would be the folder %q: remove the # and what "+
			"follows it, or write it as %%23", Redact(location), u.Path)
	}
	if defaults, ok := ctx.Value(defaultsKey{}).(func(*url.URL) url.Values); ok && u.RawQuery == "" {
		u.RawQuery = defaults(u).Encode()
	}
	return open(ctx, u)
}

type defaultsKey struct{}

// WithDefaults returns a context under which Open asks for the options of a URL that has none.
func WithDefaults(ctx context.Context, defaults func(*url.URL) url.Values) context.Context {
	return context.WithValue(ctx, defaultsKey{}, defaults)
}

func openFileURL(u *url.URL) (Store, error) {
	if u.Host != "" && u.Host != "localhost" {
		return nil, fmt.Errorf("objstore: open %s: a file URL has three slashes: file:///path", u.Redacted())
	}
	if !filepath.IsAbs(u.Path) {
		return nil, fmt.Errorf("objstore: open %s: the path must be absolute: file:///path", u.Redacted())
	}
	var opts FolderOptions
	for name, values := range u.Query() {
		switch v := values[len(values)-1]; {
		case name == "sync" && v == "off":
			opts.NoSync = true
		case name == "sync" && v == "on":
		default:
			return nil, fmt.Errorf("objstore: open %s: unknown option %s=%s: want sync=on or sync=off", u.Redacted(), name, v)
		}
	}
	return OpenFolder(u.Path, opts)
}

// KeyOf returns the key that an object at a path or URL has in the store that Open opens
// at root. What is neither an absolute path nor a URL is taken for a key.
func KeyOf(root, object string) (string, error) {
	at, isURL := place(object)
	if !isURL && !filepath.IsAbs(at) {
		return object, nil
	}
	dir, isURL := place(root)
	if !isURL {
		abs, err := filepath.Abs(dir)
		if err != nil {
			return "", err
		}
		dir = abs
	}
	key, ok := strings.CutPrefix(at, strings.TrimRight(dir, "/")+"/")
	if !ok {
		return "", fmt.Errorf("%s does not lie in %s", Redact(object), Redact(root))
	}
	return key, nil
}

// place returns a location without its options, a folder's as a path.
func place(location string) (at string, isURL bool) {
	if !strings.Contains(location, "://") {
		return location, false
	}
	location, _, _ = strings.Cut(location, "?")
	path, isFile := strings.CutPrefix(location, "file://")
	return path, !isFile
}

// Redact keeps what may be a secret, the query and the user, out of an error.
func Redact(location string) string {
	location, _, _ = strings.Cut(location, "?")
	if scheme, rest, ok := strings.Cut(location, "://"); ok {
		if _, after, ok := strings.Cut(rest, "@"); ok {
			rest = after
		}
		location = scheme + "://" + rest
	}
	return location
}

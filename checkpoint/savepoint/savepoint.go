// Package savepoint reads and writes savepoints at paths and URLs: self-contained folders, and epochs in the
// checkpoint store of any cluster.
//
// A URL may hold credentials. No error of this package contains them, and Public returns the part that may be shown.
//
// Concurrency: the functions may be called from any goroutine.
//
// Durability: that of the object store. A folder is complete when its manifest is there. Format:
// docs/internals/format/manifest.md.
package savepoint

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
)

// This file turns the location that a user names into an object store, and leaves the format to package checkpoint. A
// location is a local path or a URL, whose query may have the store's options and credentials. A store is opened
// read-only unless a savepoint is written to it, and a savepoint is never written over other data.

// epochFolder matches the folder of an epoch in a checkpoint store.
var epochFolder = regexp.MustCompile(`^(.*/)?(pipelines/[^/]+/epochs/[0-9]{20})$`)

// Open returns the checkpoint at a location, which is a savepoint folder or the folder of an epoch in a checkpoint
// store, or the manifest in either. Its store is read-only, and the caller closes it.
func Open(
	ctx context.Context, stores objstore.Openers, journal checkpoint.Lookup, location string,
) (*checkpoint.Source, error) {
	base, options := splitOptions(location)
	folder := strings.TrimSuffix(strings.TrimRight(base, "/"), "/manifest.json")
	source, err := openAndRead(ctx, stores, folder+options, func(o checkpoint.Objects) (*checkpoint.Source, error) {
		return o.ReadFolder(ctx)
	})
	// An epoch's folder is not self-contained: its manifest has keys relative to the root of the checkpoint store. So
	// the store is opened again at that root.
	match := epochFolder.FindStringSubmatch(folder)
	if match != nil && errors.Is(err, checkpoint.ErrNoFolder) {
		root, key := match[1], match[2]
		if !IsURL(location) {
			root = filepath.Clean(root)
		} else if key, err = url.PathUnescape(key); err != nil {
			return nil, wrapError(location, err)
		}
		source, err = openAndRead(ctx, stores, root+options, func(o checkpoint.Objects) (*checkpoint.Source, error) {
			o.Journal = journal
			return o.SourceAt(ctx, key)
		})
	}
	if errors.Is(err, checkpoint.ErrNoFolder) || errors.Is(err, objstore.ErrNotFound) {
		err = fmt.Errorf("there is no savepoint: %w; name a folder that weir savepoint --to wrote, or the folder of an epoch inside its checkpoint store", err)
	}
	return source, wrapError(location, err)
}

// openAndRead opens the store at root read-only and calls read. On success the store stays open, as part of the result.
func openAndRead(
	ctx context.Context, stores objstore.Openers, root string,
	read func(checkpoint.Objects) (*checkpoint.Source, error),
) (*checkpoint.Source, error) {
	store, err := stores.OpenReadOnly(ctx, root)
	if err != nil {
		return nil, err
	}
	source, err := read(objects(store))
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	return source, nil
}

func objects(store objstore.Store) checkpoint.Objects {
	return checkpoint.Objects{Store: store, Clock: clock.Wall()}
}

// CheckTarget returns an error unless the folder at a location is empty and writable. It writes and deletes a test
// object.
func CheckTarget(ctx context.Context, stores objstore.Openers, location string) error {
	return withTarget(ctx, stores, location, func(to checkpoint.Objects) error {
		if err := to.CheckEmpty(ctx); err != nil {
			return err
		}
		const probe = "write-test"
		if err := objstore.PutBytes(ctx, to.Store, probe, nil); err != nil {
			return err
		}
		return to.Store.Delete(ctx, probe)
	})
}

// Write writes a checkpoint as a savepoint folder at a location.
func Write(ctx context.Context, stores objstore.Openers, from *checkpoint.Source, location string) error {
	return withTarget(ctx, stores, location, func(to checkpoint.Objects) error { return from.WriteFolder(ctx, to) })
}

// withTarget opens the store at a location for writing, calls f, and closes the store.
func withTarget(ctx context.Context, stores objstore.Openers, location string, f func(checkpoint.Objects) error) error {
	if strings.HasPrefix(strings.ToLower(location), "mem://") {
		return errors.New("a savepoint in mem:// would be lost at once: name a folder or a bucket")
	}
	store, err := stores.Open(ctx, location)
	if err == nil {
		err = errors.Join(f(objects(store)), store.Close())
	}
	return wrapError(location, err)
}

// IsURL reports whether a location is a URL rather than a path.
func IsURL(location string) bool { return strings.Contains(location, "://") }

// splitOptions splits a URL before its question mark. A path has no options, even if it contains a question mark.
func splitOptions(location string) (base, options string) {
	i := strings.IndexByte(location, '?')
	if i >= 0 && IsURL(location) {
		return location[:i], location[i:]
	}
	return location, ""
}

// Join returns the location of a folder below another one.
func Join(location, name string) string {
	base, options := splitOptions(location)
	if IsURL(location) {
		name = url.PathEscape(name)
	}
	return strings.TrimSuffix(base, "/") + "/" + name + options
}

// azureContainer matches a URL in which the part before the @ is the name of a container, not a login.
var azureContainer = regexp.MustCompile(`^(abfss?|wasbs?)://[a-z0-9-]+@[^@]*$`)

// Public returns a location without its credentials and options.
func Public(location string) string {
	base, _ := splitOptions(location)
	if azureContainer.MatchString(base) {
		return base
	}
	return secret.WithoutLogin(location)
}

// credentialOption matches the options of a URL that must not be shown, and captures their values. Values of fewer than
// four characters are left out, because they would match all over a message.
var credentialOption = regexp.MustCompile(`(?i)[?&][^=&]*(?:key|secret|token|sas|sig|credential|connection|password)[^=&]*=([^&]{4,})`)

// wrapError prefixes an error with its location, and removes the credentials from its text.
func wrapError(location string, err error) error {
	if err == nil {
		return nil
	}
	return HideCredentials(location, fmt.Errorf("%s: %w", Public(location), err))
}

// HideCredentials returns err without the credentials of a URL in its text. A server may quote them in its response,
// either as they were sent or decoded.
func HideCredentials(location string, err error) error {
	if err == nil {
		return nil
	}
	values := map[string]string{}
	for _, m := range credentialOption.FindAllStringSubmatch(location, -1) {
		values[m[1]] = "[hidden]"
		if plain, err := url.QueryUnescape(m[1]); err == nil {
			values[plain] = "[hidden]"
		}
	}
	return &redactedError{secret.Replacer(values).Replace(err.Error()), err}
}

// A redactedError replaces the text of its cause, which errors.Is and errors.As still find.
type redactedError struct {
	text  string
	cause error
}

func (e *redactedError) Error() string { return e.text }
func (e *redactedError) Unwrap() error { return e.cause }

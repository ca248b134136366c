package objstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// tempDir is where the folder driver keeps unfinished objects; no key may lie in
// it, in any driver, so that a folder can always be copied to another store.
const tempDir = ".weir-tmp"

const maxKeyBytes = 1024

// ErrKey reports a key that no store takes; the message says why.
var ErrKey = errors.New("bad key")

// CheckKey reports what is wrong with an object's key: empty, longer than 1,024
// bytes, not UTF-8, with a control character, with an empty segment, a segment "."
// or "..", or under the reserved .weir-tmp. Every driver calls it.
func CheckKey(key string) error {
	switch {
	case key == "":
		return fmt.Errorf("objstore: %w: it is empty", ErrKey)
	case len(key) > maxKeyBytes:
		return fmt.Errorf("objstore: %w %.40q...: %d bytes, at most %d", ErrKey, key, len(key), maxKeyBytes)
	case !utf8.ValidString(key):
		return fmt.Errorf("objstore: %w %q: not UTF-8", ErrKey, key)
	}
	for i := range len(key) {
		if key[i] < ' ' || key[i] == 0x7f {
			return fmt.Errorf("objstore: %w %q: it has a control character", ErrKey, key)
		}
	}
	for seg := range strings.SplitSeq(key, "/") {
		if seg == "" || seg == "." || seg == ".." {
			return fmt.Errorf("objstore: %w %q: it has a segment %q", ErrKey, key, seg)
		}
	}
	if key == tempDir || strings.HasPrefix(key, tempDir+"/") {
		return fmt.Errorf("objstore: %w %q: %s is reserved for unfinished objects", ErrKey, key, tempDir)
	}
	return nil
}

// Check reports a bad key, or the cause of a context that is done: every driver
// begins its calls with it.
func Check(ctx context.Context, keys ...string) error {
	for _, k := range keys {
		if err := CheckKey(k); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// JoinKey joins segments by '/', leaving out the empty ones.
func JoinKey(segments ...string) string {
	kept := make([]string, 0, len(segments))
	for _, s := range segments {
		if s = strings.Trim(s, "/"); s != "" {
			kept = append(kept, s)
		}
	}
	return strings.Join(kept, "/")
}

type unlistedKey struct{}

// WithUnlisted returns a context with which List reports the objects that it leaves out because of their keys. Only
// other programs write such objects. Empty ones, such as folder markers, are not reported, and others may be reported
// twice. The function travels in the context so that it passes through every wrapper of a Store.
func WithUnlisted(ctx context.Context, report func(key string)) context.Context {
	return context.WithValue(ctx, unlistedKey{}, report)
}

// Listable reports whether a driver's List returns an object. check is the driver's rule for keys.
func Listable(ctx context.Context, key string, size int64, check func(key string) error) bool {
	if check(key) == nil {
		return true
	}
	if report, ok := ctx.Value(unlistedKey{}).(func(string)); ok && size > 0 {
		report(key)
	}
	return false
}

type foldersKey struct{}

// WithFolders returns a context with which List may return one entry for each folder below the prefix, in place of its
// objects. The key of that entry ends with a slash. Drivers are free to ignore this.
func WithFolders(ctx context.Context) context.Context {
	return context.WithValue(ctx, foldersKey{}, true)
}

// WantsFolders reports whether ctx comes from WithFolders.
func WantsFolders(ctx context.Context) bool { return ctx.Value(foldersKey{}) != nil }

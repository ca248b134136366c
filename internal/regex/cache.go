package regex

import (
	"fmt"
	"regexp"
	"sync"
)

const maxCached = 256

// Cached returns a function that remembers the recent results of compile, because most calls have the same pattern
// for all rows.
func Cached[T any](compile func(string) (T, error)) func(string) (T, error) {
	var mu sync.Mutex // guards all
	var all map[string]T
	return func(text string) (T, error) {
		mu.Lock()
		defer mu.Unlock()
		if p, ok := all[text]; ok {
			return p, nil
		}
		p, err := compile(text)
		if err != nil {
			return p, err
		}
		if all == nil || len(all) == maxCached {
			all = map[string]T{}
		}
		all[text] = p
		return p, nil
	}
}

// Lazy is regexp.MustCompile at the first use, so that a program does not pay for it when it starts.
func Lazy(source string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(source) })
}

var cachedRE2, cachedJava = Cached(regexp.Compile), Cached(compileJava)

// CompileRE2 compiles an expression of package regexp, or takes it from a cache.
func CompileRE2(source string) (*regexp.Regexp, error) {
	r, err := cachedRE2(source)
	if err != nil {
		return nil, fmt.Errorf("%q is no regular expression: %w", source, err)
	}
	return r, nil
}

// CompileJava compiles an expression with Java's meaning, or takes it from a cache.
func CompileJava(source string) (*Java, error) { return cachedJava(source) }

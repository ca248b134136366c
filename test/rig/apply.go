package rig

import (
	"regexp"
	"slices"
	"strings"
)

var acceptAdvice = regexp.MustCompile(`(exception|consent) with --accept ([^\s"]+)`)

// Accepts returns the flags with which a user follows the advice of an apply that has stopped: for its new exceptions
// and, if its arguments have --yes, for its losses. It never gives --lose-history.
func Accepts(said string, args []string) (flags []string) {
	for _, match := range acceptAdvice.FindAllStringSubmatch(said, -1) {
		flag := "--accept=" + match[2]
		if (match[1] == "exception" || slices.Contains(args, "--yes")) && !slices.Contains(flags, flag) {
			flags = append(flags, flag)
		}
	}
	return flags
}

// Accepting runs weir apply through run, and again with what Accepts returns if it has stopped for that.
func Accepting[T ~string | ~[]byte](run func(args ...string) (T, error), args ...string) (T, error) {
	out, err := run(args...)
	if err == nil {
		return out, nil
	}
	if flags := Accepts(strings.Join([]string{string(out), err.Error()}, "\n"), args); flags != nil {
		return run(slices.Concat(args, flags)...)
	}
	return out, err
}

// Apply runs weir apply as Accepting does. It must succeed.
func (f Folder) Apply(args ...string) string {
	f.Helper()
	try := func(args ...string) (string, error) { return f.Try("", args...) }
	out, err := Accepting(try, append([]string{"apply"}, args...)...)
	Check(f, err)
	return out
}

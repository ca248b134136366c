package from

import (
	"fmt"
	"regexp"
	"strings"
)

// some says which files of a folder, and of those below it, are read whose names match a regular expression: by a
// pattern of the shell, or by the expression where that tells more.
func some(folder, expression string, below bool) (string, error) {
	folder = strings.TrimRight(folder, "/") + "/"
	if below {
		folder += "**/"
	}
	if name, ok := pattern(expression); ok {
		return "path: " + quoted(folder+name), nil
	}
	return "path: " + quoted(folder+"*") + ", names: " + quoted(expression), expressed(expression)
}

// expressed refuses an expression that only Java knows.
func expressed(text string) error {
	if _, err := regexp.Compile(text); err != nil {
		return fmt.Errorf("%s is no regular expression that weir knows: %w", text, err)
	}
	if nestedClass.MatchString(escape.ReplaceAllString(text, "x")) {
		return fmt.Errorf("%s is no regular expression that weir knows: a character class within another means something else in Java", text)
	}
	return nil
}

var (
	expressive  = regexp.MustCompile(`[][(){}|^$+?\\]`)
	escape      = regexp.MustCompile(`\\.`)
	nestedClass = regexp.MustCompile(`\[[^]]*(\[|&&)`)
	// wildcard matches a repetition, or a dot that cannot be a forgotten escape before an extension.
	wildcard = regexp.MustCompile(`\*|\.($|\W)`)
	anything = regexp.MustCompile(`(\.\*)+`)
)

// pattern turns a regular expression into a pattern of the shell, if it has nothing but . and * and signs as they are.
func pattern(name string) (string, bool) {
	name = strings.TrimSuffix(strings.TrimPrefix(name, "^"), "$")
	name = strings.ReplaceAll(name, `\.`, "\x00")
	plain := !expressive.MatchString(name) && !wildcard.MatchString(anything.ReplaceAllString(name, "-"))
	return strings.ReplaceAll(anything.ReplaceAllString(name, "*"), "\x00", "."), plain
}

package erase

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// ParseValues returns the values of some arguments and of the lines of a file, by identity. Its errors quote none.
//
// It refuses what a spreadsheet leaves around a value in a file, because that would match nobody.
func ParseValues(args []string, file string) (map[string][]string, Places, error) {
	values, places := map[string][]string{}, Places{}
	for i, pair := range args {
		name, value, err := splitPair(pair)
		if err != nil {
			return nil, nil, fmt.Errorf("argument %d %w", i+1, err)
		}
		places[position(name, len(values[name]))] = fmt.Sprint("argument ", i+1)
		values[name] = append(values[name], value)
	}
	file = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(file)
	for i, line := range strings.Split(file, "\n") {
		if line == "" {
			continue
		}
		name, value, err := splitPair(line)
		if err == nil && value != strings.Trim(strings.TrimSpace(value), `"',;`) {
			err = errors.New("has a value that begins or ends with a space, a quote, a comma or a semicolon: " +
				"remove that, or give the value as an argument")
		}
		if err != nil {
			return nil, nil, fmt.Errorf("line %d of the file %w", i+1, err)
		}
		places[position(name, len(values[name]))] = fmt.Sprint("line ", i+1)
		values[name] = append(values[name], value)
	}
	return values, places, nil
}

func splitPair(pair string) (name, value string, err error) {
	name, value, ok := strings.Cut(pair, "=")
	switch {
	case !utf8.ValidString(pair) || strings.Contains(name, "\x00"): // JSON would replace the bytes
		err = errors.New("is not UTF-8 text: convert it to that encoding")
	case !ok:
		err = errors.New("has no identity: write IDENTITY=VALUE, such as customer=u7")
	}
	return name, value, err
}

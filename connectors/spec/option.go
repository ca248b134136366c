package spec

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/duration"
	"github.com/weirstream/weir/stream/spi"
)

// A Type says which values an option takes. The zero Type is Text.
type Type string

// The types of options.
const (
	Text     Type = ""
	Integer  Type = "integer"
	Number   Type = "number"
	Boolean  Type = "boolean"
	Duration Type = "duration" // 500ms, 10s, 1h30m
	Size     Type = "size"     // in bytes: 1048576, 64KiB, 1GB
	Time     Type = "time"     // RFC 3339, or milliseconds since 1970
	Choice   Type = "choice"   // one of Option.Choices
	Regexp   Type = "regexp"
	List     Type = "list"    // one text or several, stored with commas between them
	Command  Type = "command" // a program and its arguments, stored as a JSON array
	Map      Type = "map"     // texts under names of the user's choice, each stored as Option.Stored plus its name
	Block    Type = "block"   // the options of Option.Options

	// These types name columns of the rows that a sink gets.
	Column    Type = "column"
	Columns   Type = "columns"    // a List of columns
	ColumnMap Type = "column map" // a Map whose values are columns
	Template  Type = "template"   // a text in which {name} stands for the value of that column
)

// String returns the name of the type for people.
func (t Type) String() string { return cmp.Or(string(t), "text") }

// IsList reports whether a value of the type may have several elements.
func (t Type) IsList() bool { return t == List || t == Columns || t == Command }

// IsMap reports whether the user chooses the names within an option of the type.
func (t Type) IsMap() bool { return t == Map || t == ColumnMap }

// NotStored is the Option.Stored of an option that no driver reads. The Spec's Declare function interprets it.
const NotStored = "-"

// An Option is one setting of a source or a sink.
type Option struct {
	Name    string // as flows and SQL spell it
	Stored  string // as a job's graph and the driver spell it, if that differs; for a Map, the prefix of the names
	Type    Type
	Doc     string   // full sentences in Markdown, at most 30 words
	Default string   // the value that applies if the option is absent; if that is not one fixed value, Doc explains it
	Choices []string // of a Choice
	Options []Option // of a Block

	Min       int64 // of an Integer, a Number or a Size
	AllowZero bool  // a Duration may be 0

	Required bool   // within a Block, only if the block is given
	Unless   string // an option that can take the place of this required one
	Secret   bool   // the value may refer to a secret, which the worker looks up
	Verbatim bool   // a sink stores the value for others to read, so references to secrets in it are not resolved
	Internal bool   // only Weir and the Go declarations set it, so front ends do not offer it

	Dataset DatasetKind // the value names datasets of this kind, which the connector reads or writes
}

// StoredName returns the name under which a driver finds the option.
func (o Option) StoredName() string { return cmp.Or(o.Stored, o.Name) }

// Check returns what is wrong with one value of the option, in words that begin with "want".
func (o Option) Check(value string) error {
	switch o.Type {
	case Integer:
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return errors.New("want a whole number")
		}
		if n < o.Min {
			return fmt.Errorf("want at least %d", o.Min)
		}
	case Number:
		if n, err := strconv.ParseFloat(value, 64); err != nil || n < float64(o.Min) {
			return fmt.Errorf("want a number, at least %d", o.Min)
		}
	case Boolean:
		if value != "true" && value != "false" {
			return errors.New("want true or false")
		}
	case Duration:
		if d, err := duration.Parse(value); err != nil || d < 0 || d == 0 && !o.AllowZero {
			return errors.New("want a duration such as 500ms or 10s")
		}
	case Size:
		n, err := spi.ParseSize(value)
		if err == nil && n < o.Min {
			return fmt.Errorf("want at least %d bytes", o.Min)
		}
		return err
	case Time:
		_, err := ParseTime(value)
		return err
	case Choice:
		if !slices.Contains(o.Choices, value) {
			return fmt.Errorf("want one of %s", strings.Join(o.Choices, ", "))
		}
	case Regexp:
		if _, err := regexp.Compile(value); err != nil {
			return fmt.Errorf("want a regular expression: %w", err)
		}
	case Text, List, Command, Map, Column, Columns, ColumnMap, Template:
	default:
		return fmt.Errorf("want a %s, which is not a single value", o.Type)
	}
	return nil
}

// ParseTime reads a value of the type Time.
func ParseTime(value string) (time.Time, error) {
	if ms, err := strconv.ParseInt(value, 10, 64); err == nil {
		return time.UnixMilli(ms).UTC(), nil
	}
	t, err := time.Parse(time.RFC3339Nano, value)
	if err != nil {
		return time.Time{}, errors.New("want a time such as 2026-01-31T12:00:00Z, or milliseconds since 1970")
	}
	return t.UTC(), nil
}

// CheckCommand refuses a value of the type Command that was written for a shell.
func CheckCommand(command []string) error {
	switch {
	case len(command) != 1 || !strings.Contains(strings.TrimSpace(command[0]), " "):
		return nil
	case strings.ContainsAny(command[0], "|&;<>$`*'\"\\"):
		return fmt.Errorf("no shell reads the command: name one that does, [sh, -c, %q]", command[0])
	}
	return fmt.Errorf("no shell reads the command: give the program and its arguments as a list, [%s]", strings.Join(strings.Fields(command[0]), ", "))
}

// Missing returns the sentence which says that owner lacks this required option.
func (o Option) Missing(owner string) string {
	first, _, _ := strings.Cut(strings.ReplaceAll(o.Doc, "`", ""), ". ")
	if first == "" {
		return fmt.Sprintf("%s needs %s", owner, o.Name)
	}
	return fmt.Sprintf("%s needs %s: %s", owner, o.Name, strings.ToLower(first[:1])+strings.TrimSuffix(first[1:], "."))
}

// StoredOptions returns the options as a driver gets them: under their stored names, and without blocks, maps and
// options that are not stored.
func StoredOptions(options []Option) (stored []Option) {
	for _, o := range options {
		switch {
		case o.Stored == NotStored || o.Type.IsMap():
		case o.Type == Block:
			for _, inner := range StoredOptions(o.Options) {
				inner.Required = false
				stored = append(stored, inner)
			}
		default:
			o.Name, o.Stored, o.Required, o.AllowZero = o.StoredName(), "", o.Required && o.Unless == "", true
			stored = append(stored, o)
		}
	}
	return stored
}

// Package tail declares log files as sources of jobs: files that are written on, and that are
// rotated by renaming or by copying and cutting them. The implementation is linked into the worker
// (package driver).
//
// Concurrency: declarations are values. Durability: none here.
package tail

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream"
)

// Kind is the name under which the implementation is linked.
const Kind = "tail"

type declaration struct {
	options map[string]string
	errs    []error
}

// An Option changes a source. Its name in the declaration is said with each.
type Option func(d *declaration)

// Source declares a source of the lines of a log, or of all that a pattern such as /var/log/app/*.log
// matches. Each log is a split, and goes on in its own order when it is rotated: app.log.1,
// app.log-20261224 and app-20261224.log, also with .gz behind them, are older parts of app.log. The
// codec is stream.Text, stream.JSON or stream.Raw. files.Lines tells where a line stands. Option path.
func Source[T any](path string, lines stream.Codec[T], options ...Option) stream.Source[T] {
	d := &declaration{options: map[string]string{"path": path}}
	if path == "" {
		d.errs = append(d.errs, errors.New("tail: the path is empty"))
	}
	if err := dataflow.CheckLocalPath(path); err != nil {
		d.errs = append(d.errs, fmt.Errorf("tail: %w: the files source reads object stores and SFTP servers", err))
	}
	if lines.Format() == "" {
		d.errs = append(d.errs, errors.New("tail: the lines have no codec: use stream.Text(), stream.JSON[T]() or stream.Raw()"))
	}
	for _, o := range options {
		o(d)
	}
	return stream.Source[T]{Kind: Kind, Options: d.options, Codec: lines, Err: errors.Join(d.errs...)}
}

func (d *declaration) expression(name, text string) {
	if _, err := regexp.Compile(text); err != nil || text == "" {
		d.errs = append(d.errs, fmt.Errorf("tail: %s is %q: want a regular expression: %w", name, text, err))
	}
	d.options[name] = text
}

// FromEnd leaves out what is in a log when it is found first. Option start.
func FromEnd() Option { return func(d *declaration) { d.options["start"] = "end" } }

// FromOldest begins with the older parts of a log that the path finds, too, when the log is found first. Option start.
func FromOldest() Option { return func(d *declaration) { d.options["start"] = "oldest" } }

// KeepEmpty makes rows of lines without a sign too, which are passed over otherwise. Option empty.
func KeepEmpty() Option { return func(d *declaration) { d.options["empty"] = "keep" } }

// Named reads the logs whose names match a regular expression as a whole, of those that the path finds. Option names.
func Named(expression string) Option {
	return func(d *declaration) { d.expression("names", expression) }
}

// Except passes over the logs whose names match a regular expression as a whole. Option except.
func Except(expression string) Option {
	return func(d *declaration) { d.expression("except", expression) }
}

// Begins says how the first line of a record begins: the lines behind it that do not match go on with
// it, such as those of a stack trace. Option begins.
func Begins(expression string) Option {
	return func(d *declaration) { d.expression("begins", expression) }
}

// Match makes a JSON object of each record: its members are the named groups of an expression, such as
// (?P<host>\S+) (?P<path>\S+). A record that does not match is a bad one. Option match.
func Match(expression string) Option {
	return func(d *declaration) {
		d.expression("match", expression)
		if e, err := regexp.Compile(expression); err == nil && len(e.SubexpNames()) < 2 {
			d.errs = append(d.errs, fmt.Errorf("tail: match is %q: it names no part of a line: write (?P<NAME>...)", expression))
		}
	}
}

// BadRecords sets what happens to a record that cannot be decoded; the job fails by default. Option
// bad_records.
func BadRecords(policy stream.BadRecords) Option {
	return func(d *declaration) { d.options["bad_records"] = string(policy) }
}

package catalog

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
)

// A Kind says what an Object is. The names are stored.
type Kind string

// The kinds of objects. A view is a table.
const (
	KindDatabase Kind = "database"
	KindTable    Kind = "table"
	KindTopic    Kind = "topic"
	KindSecret   Kind = "secret"
)

// Rights returns those that can be granted on objects of the kind.
func (k Kind) Rights() []Right {
	switch k {
	case KindDatabase:
		return AllRights
	case KindTable, KindTopic:
		return []Right{Select, Modify}
	case KindSecret:
		return []Right{Usage}
	}
	return nil
}

// An Object is what a right applies to. The On functions make one.
type Object struct {
	Kind     Kind   `json:"kind"`
	Database string `json:"database,omitempty"` // in lower case; "" for a topic or a secret
	Name     string `json:"name,omitempty"`
	Column   string `json:"column,omitempty"` // its physical name; "": the whole table
}

// OnDatabase is a database with all that it has.
func OnDatabase(name string) Object { return Object{Kind: KindDatabase, Database: Top(name)} }

// OnTable is a table or a view with all its columns.
func OnTable(database, name string) Object {
	if !strings.Contains(database, ".") {
		database = Top(database)
	}
	return Object{Kind: KindTable, Database: strings.ToLower(database), Name: strings.ToLower(name)}
}

// OnColumn is a column of a Delta table. It is identified as in the data files, so a grant follows a rename by any
// engine, means the same values in every version, and does not pass to a column that takes a dropped one's name.
func OnColumn(table Object, f deltalake.Field) Object {
	if json.Unmarshal(f.Metadata["delta.columnMapping.physicalName"], &table.Column) != nil {
		table.Column = f.Name
	}
	return table
}

// OnTopic is the topic of a name in every connection, because two connections can lead to the same brokers. A name that
// ends with * stands for all that begin with the rest, so a reader of a regular expression asks for "*".
func OnTopic(name string) Object { return Object{Kind: KindTopic, Name: name} }

// OnSecret is the secret NAME or secret:NAME, or the variable env:NAME. A final * is as in OnTopic.
func OnSecret(name string) Object {
	return Object{Kind: KindSecret, Name: strings.TrimSuffix(strings.TrimPrefix(name, "secret:"), "?")}
}

// String returns the object as it follows ON, without its column.
func (o Object) String() string {
	switch o.Kind {
	case KindDatabase:
		return "DATABASE " + Quoted(o.Database)
	case KindTable:
		return "TABLE " + Quoted(o.Database) + "." + Quoted(o.Name)
	default:
		return strings.ToUpper(string(o.Kind)) + " " + Quoted(o.Name)
	}
}

func (o Object) inLake() bool { return o.Kind == KindDatabase || o.Kind == KindTable }

// topFolder returns the folder right below the lake that has a table or a database.
func (o Object) topFolder() string {
	if o.Database == Default {
		return o.Name
	}
	return Top(o.Database)
}

// internalFolders are Weir's own. Other names with an underscore may be users' tables.
var internalFolders = []string{"_archive", "_audit", "_catalog", "_erasures", "_scripts", "_statements", "_trash"}

// isInternal also counts the rows that flows have sampled in _origin, if some of them may come from a closed input.
func (r *Rights) isInternal(o Object) bool {
	return slices.Contains(internalFolders, o.topFolder()) || o.topFolder() == "_origin" && r.AnyClosed()
}

// Covers reports whether other is o or a part of it.
func (o Object) Covers(other Object) bool {
	switch o.Kind {
	case KindDatabase:
		return other.inLake() && Top(other.Database) == o.Database
	case KindTable:
		if o.Column == "" {
			other.Column = ""
		}
		return o == other
	default:
		prefix, wild := strings.CutSuffix(o.Name, "*")
		return o == other || wild && o.Kind == other.Kind && strings.HasPrefix(other.Name, prefix)
	}
}

package control

import "fmt"

// Versions are those that a process speaks with others of its cluster. The number grows with
// whatever an older process would misread: a message, or an entry of the job managers' log.
type Versions struct {
	Least int `json:"least"`
	Most  int `json:"most"`
}

// The versions that a node speaks. A release drops the oldest one, with all code that asks for the one after it.
const (
	// Previous is the version of the previous release.
	Previous = 22
	// SafeDefaults is the version of this release. What needs it waits until all nodes are upgraded.
	SafeDefaults = 23
)

// Speaks returns the versions of this binary.
func Speaks() Versions { return Versions{Previous, SafeDefaults} }

// Meet returns why a process, called who, cannot speak with another one, nil if it can.
func (v Versions) Meet(who string, other string, theirs Versions) error {
	switch {
	case v.Most < theirs.Least:
		return fmt.Errorf("%s speaks %s of weir's protocol, %s %s: give %s a newer weir", who, v, other, theirs, who)
	case v.Least > theirs.Most:
		return fmt.Errorf("%s speaks %s of weir's protocol, %s %s: upgrade %s first, or give %s an older weir", who, v, other, theirs, other, who)
	}
	return nil
}

// String is for sentences.
func (v Versions) String() string {
	if v.Least == v.Most {
		return fmt.Sprintf("version %d", v.Most)
	}
	return fmt.Sprintf("versions %d to %d", v.Least, v.Most)
}

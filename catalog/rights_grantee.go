package catalog

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A grantee is stored as a string: Public, the name of a token that has no ID, or a name, a tab and an ID. The ID
// decides, and the name is for display. All groups have the ID groupID, so there the name decides.
const (
	groupID    = "group"
	viewPrefix = "view:"
)

// Grantee returns the grantee that is the person and nobody else.
func (p Person) Grantee() string {
	if p.ID == "" {
		return p.Name
	}
	return p.Name + "\t" + p.ID
}

// Group returns the grantee for the members of a group.
func Group(name string) string { return name + "\t" + groupID }

// AsReader returns a view as the reader of its tables. The ID survives a rename, but not a new definition: whoever may
// replace a view does not get its grants.
func (e *Entry) AsReader() Person {
	v, h := e.View, sha256.New()
	parts := []string{fmt.Sprint(e.Created.UnixMicro()), v.SQL, v.Spark, v.Within, v.Dialect, string(v.Schema)}
	for _, key := range slices.Sorted(maps.Keys(v.Settings)) {
		parts = append(parts, key, v.Settings[key])
	}
	for _, part := range parts {
		fmt.Fprintf(h, "%d:%s", len(part), part)
	}
	on := OnTable(e.Database, e.Name)
	return Person{Name: on.Database + "." + on.Name, ID: fmt.Sprintf("%s%x", viewPrefix, h.Sum(nil)), Viewer: true}
}

func splitGrantee(grantee string) (name, id string) {
	if i := strings.LastIndexByte(grantee, '\t'); i >= 0 {
		return grantee[:i], grantee[i+1:]
	}
	return grantee, ""
}

func isView(id string) bool { return strings.HasPrefix(id, viewPrefix) }

// GranteeName returns a grantee for display.
func GranteeName(grantee string) string {
	name, id := splitGrantee(grantee)
	switch {
	case id == groupID:
		return "GROUP " + name
	case isView(id):
		return "VIEW " + name
	}
	return name
}

// is reports whether a grantee is the person, or a group of theirs.
func (p Person) is(grantee string) bool {
	name, id := splitGrantee(grantee)
	switch id {
	case "":
		return p.ID == "" && name != "" && name == p.Name
	case groupID:
		return slices.Contains(p.Groups, name)
	}
	return id == p.ID
}

// revokes reports whether a REVOKE from one grantee applies to another. It reaches the former holders of a name, and
// the present holder under a former name.
func revokes(from, grantee string) bool {
	_, id := splitGrantee(from)
	return GranteeName(from) == GranteeName(grantee) || Person{ID: id}.is(grantee)
}

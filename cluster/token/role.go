package token

import (
	"fmt"
	"slices"
	"strings"
)

// A Role is what somebody may do. Each may do what those before it may.
type Role string

// The roles. Their names are stored: they never change.
const (
	Anyone    Role = ""          // who says no token
	Viewer    Role = "viewer"    // sees what runs and how, without rows and credentials
	Operator  Role = "operator"  // stops, cancels and rescales jobs, takes savepoints, drains nodes
	Submitter Role = "submitter" // runs jobs, which is running code
	Admin     Role = "admin"     // gives out tokens and removes nodes
)

var roles = []Role{Anyone, Viewer, Operator, Submitter, Admin}

// Allows reports whether r may do what needs a role. A role that this weir does not know
// may do nothing.
func (r Role) Allows(needs Role) bool {
	return needs == Anyone || slices.Index(roles, r) >= slices.Index(roles, needs)
}

// Set implements pflag.Value.
func (r *Role) Set(text string) error {
	if text == "" || !slices.Contains(roles, Role(text)) {
		return fmt.Errorf("want %s", r.Type())
	}
	*r = Role(text)
	return nil
}

func (r *Role) String() string { return string(*r) }

// Type lists the roles that a token may have.
func (*Role) Type() string {
	var names []string
	for _, r := range roles[1:] {
		names = append(names, string(r))
	}
	return strings.Join(names, "|")
}

package token

import (
	"fmt"
	"slices"
	"strings"
)

// This file defines the roles for access control. They are totally ordered, and each includes all rights of those
// before it: anyone < viewer < analyst < operator < submitter < admin.

// A Role is a level of access to a cluster.
type Role string

// The roles. Their names are stored, so they must never change.
const (
	Anyone    Role = ""          // a caller without credentials
	Viewer    Role = "viewer"    // sees jobs and their status, but no rows or credentials
	Analyst   Role = "analyst"   // runs queries within their grants, and writes nothing, whatever those say
	Operator  Role = "operator"  // stops, cancels and rescales jobs, takes savepoints, drains nodes
	Submitter Role = "submitter" // submits jobs, and so can run any code
	Admin     Role = "admin"     // issues tokens and removes nodes
)

// roles lists the roles in ascending order.
var roles = []Role{Anyone, Viewer, Analyst, Operator, Submitter, Admin}

// Allows reports whether r includes the role needs. A role that this version does not know may only do what Anyone may.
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

// Type implements pflag.Value. It lists the roles that a token may have.
func (*Role) Type() string {
	var names []string
	for _, r := range roles[1:] {
		names = append(names, string(r))
	}
	return strings.Join(names, "|")
}

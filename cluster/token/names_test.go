package token

import "testing"

// The DAGs of "anyone" run as an admin's once no token has that name, so no submitter may have it.
func TestNoSubmitterIsNamedAnyone(t *testing.T) {
	k := &Keeper{Book: new(Book), Secret: "of the cluster"}
	if _, err := k.Create(anonymousName, Submitter, 0); err == nil {
		t.Error("the token was created")
	}
}

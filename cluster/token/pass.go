package token

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// This file lets the task of a scheduled DAG call the cluster's API on behalf of the user who submitted the DAG. The
// task gets a token of its own, called a pass, so the user's token is never stored.
//
//	weir_task_ base64({"by": SUBMITTER, "task": TASK}) . HMAC
//
// A pass is signed with the cluster secret and is not stored, so any job manager can create and verify it.
//
// Invariants:
//   - A pass is valid only while its task runs.
//   - A pass has no rights of its own. The submitter's current rights are looked up on every request, so revoking or
//     demoting the submitter affects running tasks too.

// passPrefix distinguishes a pass from a user's token, whose random text has no lower-case letters.
const passPrefix = tokenPrefix + "task_"

// A pass is the signed content of a task's token.
type pass struct {
	By   string `json:"by"`   // the Caller.Reference of the submitter
	Task string `json:"task"` // the argument for Keeper.Runs
}

// Pass returns the token for a task. by is the Caller.Reference of its submitter. Every job manager returns the same
// token. The result is "" if the cluster has no authentication.
func (k *Keeper) Pass(by, task string) string {
	if k.Secret == "" {
		return ""
	}
	text, err := json.Marshal(pass{by, task})
	if err != nil {
		panic(err) // two strings can always be encoded
	}
	return passPrefix + k.sign(passPurpose, text)
}

const passPurpose = "pass of a task"

// decodePass returns the content of a pass, if it was signed with a secret that is accepted now.
func (k *Keeper) decodePass(credential string) (p pass, ok bool) {
	ok = k.verify(passPurpose, strings.TrimPrefix(credential, passPrefix), &p)
	return p, ok
}

// Renewal returns a function that signs the same pass with the secret that is in use at the time, so that a task can
// outlive a rotation of the secret. It returns nil unless credential is a pass with a valid signature.
func (k *Keeper) Renewal(credential string) func() string {
	p, ok := k.decodePass(credential)
	if !ok || k.Secret == "" {
		return nil
	}
	return func() string { return k.Pass(p.By, p.Task) }
}

// authenticatePass returns the submitter on whose behalf a running task calls.
func (k *Keeper) authenticatePass(credential string) (Caller, error) {
	p, ok := k.decodePass(credential)
	if !ok {
		return Caller{}, errors.New("this is the token of no task of this cluster")
	}
	return k.holderOfPass(p)
}

func (k *Keeper) holderOfPass(p pass) (Caller, error) {
	if k.Runs == nil || !k.Runs(p.Task) {
		return Caller{}, errors.New("the task with this token has ended")
	}
	return k.Rights(p.By)
}

// idSeparator separates the name from the ID in a reference. No name can contain it.
const idSeparator = "|"

// Reference returns the text that is stored with work that will run on the caller's behalf later: NAME|ID, or NAME if
// the caller has no ID.
func (c Caller) Reference() string {
	if c.ID == "" {
		return c.Name
	}
	return c.Name + idSeparator + c.ID
}

// Holds reports whether a Caller.Reference refers to t. Access tokens are matched by name, so t also holds the work of
// an earlier one with its name. Users of single sign-on are matched by ID, so they neither inherit work nor pass it on.
func (t *Token) Holds(reference string) bool {
	name, id, _ := strings.Cut(reference, idSeparator)
	if t.IsUser() || strings.HasPrefix(id, userPrefix) {
		return t.ID == id
	}
	return t.Name == name
}

// callerWith returns who has an ID under the name of t: t itself, or an expired token whose name it has taken.
// Expiry ends only the logins with a token, and not the work that was submitted with it. The role is Anyone for any
// other ID.
func (t *Token) callerWith(id string) Caller {
	if t.ID == id {
		return Caller{Name: t.Name, Role: t.Role, ID: id, Groups: t.Groups}
	}
	return Caller{Name: t.Name, Role: t.Expired[id], ID: id}
}

// Rights resolves the Caller.Reference of a DAG's submitter to the caller with their current role. It fails after a
// revocation.
func (k *Keeper) Rights(reference string) (Caller, error) {
	name, id, _ := strings.Cut(reference, idSeparator)
	if k.Secret == "" || reference == "" || reference == secretName {
		return Caller{Name: name, Role: Admin}, nil
	}
	if t, ok := k.Book.findFirst(func(t *Token) bool { return t.Holds(reference) }); ok {
		if who := t.callerWith(id); who.Role != Anyone {
			return who, nil
		}
		return t.callerWith(t.ID), nil // up to 0.5.0, a new token took the DAGs of its name over
	}
	if reference == anonymousName { // the work was submitted before the cluster had a secret
		return Caller{Name: name, Role: Admin}, nil
	}
	return Caller{}, fmt.Errorf("the token of %s was revoked", name)
}

// Owner resolves the Caller.Reference of somebody who has submitted a job. After a revocation, the role is Anyone.
// Unlike with Rights, a later token of the same name takes nothing over.
func (k *Keeper) Owner(reference string) Caller {
	name, id, _ := strings.Cut(reference, idSeparator)
	if k.Secret == "" || WithoutToken(reference).Role == Admin {
		return Caller{Name: name, Role: Admin}
	}
	if t, ok := k.Book.findFirst(func(t *Token) bool { return t.Holds(reference) }); ok {
		return t.callerWith(id)
	}
	return Caller{Name: name, ID: id}
}

// WithoutToken returns the caller of a name that no token has. That is an admin for the cluster secret and for the
// users of a cluster without one, and otherwise somebody who was revoked.
func WithoutToken(name string) Caller {
	if name == secretName || name == anonymousName {
		return Caller{Name: name, Role: Admin}
	}
	return Caller{Name: name}
}

// NameOf returns the name in a Caller.Reference.
func NameOf(reference string) string {
	name, _, _ := strings.Cut(reference, idSeparator)
	return name
}

// IsPass reports whether a credential has the form of a pass. It does not verify it.
func IsPass(credential string) bool { return strings.HasPrefix(credential, passPrefix) }

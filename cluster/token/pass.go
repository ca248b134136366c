package token

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// passPrefix tells the token of a task from that of a user, whose random text has none of it.
const passPrefix = tokenPrefix + "task_"

// A pass is what the token of a task says.
type pass struct {
	By   string `json:"by"`   // the Caller.Reference of its submitter
	Task string `json:"task"` // as Keeper.Runs has it
}

// Pass returns the token with which a task asks the cluster for what its submitter may have. It
// counts while the task runs, and is the same whichever job manager makes it. "": nobody is asked.
func (k *Keeper) Pass(by, task string) string {
	if k.Secret == "" {
		return ""
	}
	text, err := json.Marshal(pass{by, task})
	if err != nil {
		panic(err) // texts
	}
	return passPrefix + k.sign(passPurpose, text)
}

const passPurpose = "pass of a task"

// decodePass returns what a pass says, if it was made with a secret that is accepted now.
func (k *Keeper) decodePass(credential string) (p pass, ok bool) {
	ok = k.verify(passPurpose, strings.TrimPrefix(credential, passPrefix), &p)
	return p, ok
}

// Renewal returns a function that makes the same pass with the secret that is in use when it is called, so that a task
// outlives a rotation of the secret. It returns nil for anything but a pass that is authentic now.
func (k *Keeper) Renewal(credential string) func() string {
	p, ok := k.decodePass(credential)
	if !ok || k.Secret == "" {
		return nil
	}
	return func() string { return k.Pass(p.By, p.Task) }
}

// authenticatePass returns on whose behalf a task asks.
func (k *Keeper) authenticatePass(credential string) (Caller, error) {
	p, ok := k.decodePass(credential)
	if !ok {
		return Caller{}, errors.New("this is the token of no task of this cluster")
	}
	if k.Runs == nil || !k.Runs(p.Task) {
		return Caller{}, errors.New("the task with this token has ended")
	}
	return k.Rights(p.By)
}

// idSeparator separates the name in a reference from the ID. No name has it.
const idSeparator = "|"

// Reference returns what is stored with work that runs on the caller's behalf later. That of a token passes to a
// later token of its name. Nothing passes to or from a user of single sign-on.
func (c Caller) Reference() string {
	if c.ID == "" {
		return c.Name
	}
	return c.Name + idSeparator + c.ID
}

// Holds reports whether a Caller.Reference means t.
func (t *Token) Holds(reference string) bool {
	name, id, _ := strings.Cut(reference, idSeparator)
	if t.IsUser() || strings.HasPrefix(id, userPrefix) {
		return t.ID == id
	}
	return t.Name == name
}

// Rights returns who a Caller.Reference is now. The error says why they have no rights any more.
func (k *Keeper) Rights(reference string) (Caller, error) {
	name, _, _ := strings.Cut(reference, idSeparator)
	if k.Secret == "" || reference == "" || reference == secretName {
		return Caller{Name: name, Role: Admin}, nil
	}
	if t, ok := k.Book.findFirst(func(t *Token) bool { return t.Holds(reference) }); ok {
		return k.callerOf(t)
	}
	if reference == anonymousName { // it was before the cluster had a secret
		return Caller{Name: name, Role: Admin}, nil
	}
	return Caller{}, fmt.Errorf("the token of %s was revoked", name)
}

// IsPass reports whether a credential has the form of a task's.
func IsPass(credential string) bool { return strings.HasPrefix(credential, passPrefix) }

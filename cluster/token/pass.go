package token

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// passPrefix tells the token of a task from that of a user, whose random text has none of it.
const passPrefix = prefix + "task_"

// A pass is what the token of a task says.
type pass struct {
	By   string `json:"by"`   // who submitted it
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

// open returns what a pass says, if it was made with a secret that is accepted now.
func (k *Keeper) open(said string) (p pass, ok bool) {
	ok = k.verify(passPurpose, strings.TrimPrefix(said, passPrefix), &p)
	return p, ok
}

// Renewal returns a function that makes the same pass with the secret that is in use when it is called, so that a task
// outlives a rotation of the secret. It returns nil for anything but a pass that is authentic now.
func (k *Keeper) Renewal(said string) func() string {
	p, ok := k.open(said)
	if !ok || k.Secret == "" {
		return nil
	}
	return func() string { return k.Pass(p.By, p.Task) }
}

// passed returns on whose behalf a task asks.
func (k *Keeper) passed(said string) (Caller, error) {
	p, ok := k.open(said)
	if !ok {
		return Caller{}, errors.New("this is the token of no task of this cluster")
	}
	if k.Runs == nil || !k.Runs(p.Task) {
		return Caller{}, errors.New("the task with this token has ended")
	}
	role, err := k.Rights(p.By)
	return Caller{Name: p.By, Role: role}, err
}

// Rights returns the role that somebody has now, by the name with which he was a Caller. The
// error is why he has none any more.
func (k *Keeper) Rights(name string) (Role, error) {
	if k.Secret == "" || name == "" || name == secretName {
		return Admin, nil
	}
	for _, t := range k.Book.list() {
		switch {
		case t.Name != name:
		case t.expired(k.now().UnixMicro()):
			return Anyone, errors.New(t.String())
		default:
			return t.Role, nil
		}
	}
	if name == openName { // it was before the cluster had a secret
		return Admin, nil
	}
	return Anyone, fmt.Errorf("the token of %s was revoked", name)
}

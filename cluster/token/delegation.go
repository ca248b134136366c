package token

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
)

// This file lets any leader continue some work on behalf of the user who asked for it. What is stored with the work is
// a delegation: a signed description of the user's credential.
//
// Invariants:
//   - A delegation is no credential. Who does not accept it, and it does not contain the token or the secret.
//   - It is valid for one piece of work, and only while the credential itself would be.
//   - It never gives a higher role than the user had when they asked.

const delegationPurpose = "delegation of work"

// A delegation has at most one of Hash, Session and Pass. With none, it stands for the cluster secret.
type delegation struct {
	Work    string   `json:"work"`
	Role    Role     `json:"role"`
	Hash    string   `json:"hash,omitempty"` // of an access token
	Session *session `json:"session,omitempty"`
	Pass    *pass    `json:"pass,omitempty"`
}

// Delegate returns the delegation of some work, which is identified by a digest.
func (k *Keeper) Delegate(credential, work string) (string, error) {
	who, err := k.Who(credential)
	if err != nil || k.Secret == "" {
		return "", err
	}
	d, valid := delegation{Work: work, Role: who.Role}, true
	switch {
	case slices.Contains(k.secrets(), credential):
	case IsPass(credential):
		valid = k.verify(passPurpose, strings.TrimPrefix(credential, passPrefix), &d.Pass)
	case strings.HasPrefix(credential, sessionPrefix):
		valid = k.verify(sessionPurpose, strings.TrimPrefix(credential, sessionPrefix), &d.Session)
	default:
		d.Hash = hash(credential)
	}
	if !valid {
		return "", errors.New("the cluster secret has just been replaced: send the request again")
	}
	text, err := json.Marshal(d)
	return k.sign(delegationPurpose, text), err
}

// Delegator is Who for the delegation of some work.
func (k *Keeper) Delegator(signed, work string) (who Caller, err error) {
	var d delegation
	switch {
	case k.Secret == "":
		return k.Who("")
	case !k.verify(delegationPurpose, signed, &d) || d.Work != work:
		return who, errors.New("the stored work has been changed, or was signed with a secret that the cluster has dropped")
	case d.Pass != nil:
		who, err = k.holderOfPass(*d.Pass)
	case d.Session != nil:
		who, err = k.holderOfSession(*d.Session)
	case d.Hash != "":
		who, err = k.authenticateHash(d.Hash)
	default:
		who = Caller{Name: secretName, Role: Admin}
	}
	if who.Role.Allows(d.Role) {
		who.Role = d.Role
	}
	return who, err
}

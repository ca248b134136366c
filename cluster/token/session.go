package token

import (
	"encoding/json"
	"errors"
	"strings"
	"time"
)

// This file implements the login sessions of the web console. A browser keeps a session instead of the user's token or
// the cluster secret, so that it never stores a long-lived credential.
//
//	weirsession_ base64({"hash": HASH OF THE TOKEN, "expires_us": TIME}) . HMAC
//
// A session is signed with the cluster secret and is not stored, so every job manager accepts it.
//
// Invariants:
//   - A session has no rights of its own. Its token is looked up on every request, so it ends when the token does.
//   - A session lasts at most SessionLifetime. It cannot be exchanged for a new session.

// SessionLifetime is how long a login lasts.
const SessionLifetime = 12 * time.Hour

const (
	sessionPrefix  = "weirsession_"
	sessionPurpose = "session of a browser"
)

// A session is the signed content of a session cookie.
type session struct {
	Hash    string `json:"hash,omitempty"` // of the token or the user; empty for a login with the cluster secret
	Expires int64  `json:"expires_us"`
}

// Session exchanges an access token or the cluster secret for a session. Who accepts the session for SessionLifetime,
// unless it is logged out, its token ends, or the secret that signed it is dropped before that.
func (k *Keeper) Session(credential string) (string, error) {
	who, err := k.Who(credential)
	switch {
	case err != nil:
		return "", err
	case k.Secret == "":
		return "", errors.New("this cluster has no authentication, so it needs no login")
	case strings.HasPrefix(credential, sessionPrefix) || strings.HasPrefix(credential, passPrefix):
		return "", errors.New("a session or the token of a task cannot log in: use an access token")
	}
	if who.Name == secretName {
		return k.newSession("")
	}
	return k.newSession(hash(credential))
}

func (k *Keeper) newSession(hash string) (string, error) {
	text, err := json.Marshal(session{hash, k.now().Add(SessionLifetime).UnixMicro()})
	return sessionPrefix + k.sign(sessionPurpose, text), err
}

// authenticateSession verifies a session and returns its owner.
func (k *Keeper) authenticateSession(credential string) (Caller, error) {
	var s session
	if !k.verify(sessionPurpose, strings.TrimPrefix(credential, sessionPrefix), &s) {
		return Caller{}, errors.New("this session is not of this cluster")
	}
	return k.holderOfSession(s)
}

func (k *Keeper) holderOfSession(s session) (Caller, error) {
	switch {
	case k.now().UnixMicro() >= s.Expires:
		return Caller{}, errors.New("this session has expired")
	case k.Book.isLoggedOut(s):
		return Caller{}, errors.New("this session was logged out")
	case s.Hash == "":
		return Caller{Name: secretName, Role: Admin}, nil
	}
	return k.authenticateHash(s.Hash)
}

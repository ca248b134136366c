package api

import "context"

// A request with the header CredentialsHeader and the value IncludeCredentials asks for what WithCredentials does.
const (
	CredentialsHeader  = "Weir-Credentials"
	IncludeCredentials = "include"
	maskCredentials    = "mask"
)

type credentialsKey struct{}

// WithCredentials returns a context for the requests of a program that compares the parameters and settings of jobs
// and projects with its own, or submits them again. The responses then have the passwords that were written as plain
// text, if the caller is a submitter. Otherwise they have secret:redacted in their place.
func WithCredentials(ctx context.Context) context.Context {
	return context.WithValue(ctx, credentialsKey{}, true)
}

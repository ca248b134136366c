// Package secret resolves references to secrets, and keeps their values out of what is stored, logged and served.
//
// Jobs, plans and manifests have only references. A node resolves those of a job when it deploys it, because the public
// interfaces take strings, and records with Store.Bind where each string came from. Code that logs in to a server gets
// a Value from Lookup and calls Value.Reveal for each connection or request, so that it follows a rotation. Code that
// stores a message passes it through Redact. Mask hides the credentials that users have written as plain text.
//
// Concurrency: everything may be used from any goroutine. Durability: none.
package secret

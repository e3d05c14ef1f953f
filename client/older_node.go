package client

import (
	"errors"
	"regexp"
	"strings"
)

// isUnknownToNode reports whether a node has refused a command, or one of its words, that it does not know. If the
// client has built the command, the node runs an older release.
func isUnknownToNode(err error) bool {
	var e *Error
	return errors.As(err, &e) && (e.Code == "SYNTAX" || e.Code == "ERR" && strings.HasPrefix(e.Text, "unknown command"))
}

var upgradeText = regexp.MustCompile(`^UNAVAILABLE .*\bneeds? (format|version) \d`)

// needsUpgrade reports whether a command needs a store format or a release that some node lacks. No other node would
// serve it either.
func needsUpgrade(err error) bool { return err != nil && upgradeText.MatchString(err.Error()) }

// olderNodes follows the attempts at one command in a cluster that is being upgraded. An upgraded node either carries
// the command out or says which node it waits for, so the refusal of an older node is not the last word.
type olderNodes struct {
	refusals int   // by nodes that don't know the command
	waiting  error // the UNAVAILABLE of a node that knows the command, and waits for the upgrade of another
}

// passesOver takes the error reply to an attempt, and reports whether the client should leave the node as too old.
func (o *olderNodes) passesOver(err error, cmd *command, nodes int) bool {
	if codeOf(err) == "UNAVAILABLE" && strings.Contains(strings.ToLower(err.Error()), "upgrade") {
		o.waiting = err
	}
	if !isUnknownToNode(err) {
		return false
	}
	o.refusals++
	return o.waiting != nil || cmd.seeksNewer && o.refusals < nodes
}

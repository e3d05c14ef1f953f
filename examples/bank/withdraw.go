package main

import (
	"errors"
	"math"
	"strconv"

	"sierradb/commands"
	"sierradb/core/event"
)

// Overdrawn is the error code for a withdrawal that exceeds the balance.
const Overdrawn commands.Code = "OVERDRAWN"

// Withdraw takes money from an account, unless that would overdraw it.
var Withdraw = commands.Func(commands.Spec{
	Name:    "BANK.WITHDRAW",
	Usage:   "<account> <amount> <withdrawal_id>",
	Summary: "Withdraw an amount, unless the balance is too low.",
	Group:   "bank",
	Flags:   commands.Write,
	Right:   commands.NeedsWrite,
	Args: []commands.Arg{
		{Name: "account", Type: "string", About: "id of the account's stream"},
		{Name: "amount", Type: "integer", About: "in cents"},
		{Name: "withdrawal_id", Type: "string", About: "a UUID; a retry must have the same one"},
	},
	Returns:  "The stream version of the withdrawal.",
	Examples: []string{"BANK.WITHDRAW account-7 30 550e8400-e29b-41d4-a716-446655440000"},
	Errors:   commands.StoreErrors(Overdrawn, commands.NotFound),
}, withdraw)

const attemptsMax = 8

func withdraw(a *commands.Args) func(*commands.Steps) error {
	var account event.Selection
	a.StreamKey(&account)
	amount := a.Int("amount", math.MaxInt32)
	e := event.NewEvent{
		Stream: account.Stream.ID, Name: "Withdrawn", Payload: []byte(strconv.Itoa(amount)),
		ID: a.UUID("withdrawal id"), GivenID: true,
	}
	return func(s *commands.Steps) (err error) {
		balance, earlier := 0, int64(-1)
		for attempt := 1; ; attempt++ {
			e.Expected, err = s.Fold(&account, func(ev *event.Event) {
				balance += change(ev)
				if ev.ID == e.ID && ev.Name == e.Name && change(ev) == -amount {
					earlier = int64(ev.Version)
				}
			})
			switch {
			case earlier >= 0: // the client has retried: reply as to its first command
				s.Int(earlier)
				return nil
			case err != nil:
				return err
			case amount > balance:
				return commands.Errorf(Overdrawn, "the balance is %d", balance)
			}
			assigned, err := s.Append(event.Transaction{Events: []event.NewEvent{e}})
			if err == nil {
				s.Uint(uint64(assigned[0].Version))
			}
			if !errors.Is(err, event.ErrWrongVersion) || attempt == attemptsMax {
				return err
			}
		}
	}
}

// change returns what an event adds to the balance. A payload that is no number counts as 0.
func change(ev *event.Event) int {
	amount, _ := strconv.Atoi(string(ev.Payload))
	switch ev.Name {
	case "Deposited":
		return amount
	case "Withdrawn":
		return -amount
	}
	return 0
}

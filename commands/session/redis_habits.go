package session

import "strings"

// redisHabits says what to use in place of commands that users of Redis are used to.
var redisHabits = []struct{ names, instead string }{
	{" XADD PUBLISH SPUBLISH SET SETEX SETNX GETSET APPEND MSET INCR INCRBY DECR DECRBY HSET HMSET HINCRBY " +
		"LPUSH RPUSH SADD ZADD ",
		"EAPPEND appends an event to a stream"},
	{" JSON.SET JSON.MSET JSON.MERGE ", "EAPPEND stores a payload as it is, also JSON"},
	{" JSON.GET JSON.MGET XRANGE XREVRANGE LRANGE ", "ESCAN reads the events of a stream"},
	{" GET MGET HGET HGETALL HMGET ", "ESCAN reads the events of a stream, EGET one by its id"},
	{" XREAD BLPOP BRPOP BLMOVE LPOP RPOP ",
		"EREAD waits for the next event of a stream, ESUB subscribes to it"},
	{" XGROUP XREADGROUP XACK XCLAIM XAUTOCLAIM XPENDING ", "EGROUP, EGREAD and EGACK let consumers share events"},
	{" XNACK EGNACK EGNAK NACK NAK ", "EGFAIL gives a failed event back to its group, EGRELEASE an untried one"},
	{" SUBSCRIBE PSUBSCRIBE SSUBSCRIBE ", "ESUB subscribes to streams, EPSUB to partitions"},
	{" UNSUBSCRIBE PUNSUBSCRIBE SUNSUBSCRIBE ", "EUNSUB ends a subscription"},
	{" EVERSION EVER XLEN XINFO EXISTS TYPE LLEN STRLEN ", "ESVER returns the last version of a stream"},
	{" ELIST ELS KEYS SCAN RANDOMKEY ", "ESTREAMS lists the streams"},
	{" DEL UNLINK XDEL XTRIM EXPIRE PEXPIRE HDEL FLUSHALL FLUSHDB EDEL EDELETE ",
		"ETRIM deletes a stream or its old events, EERASE the content of one, and EKEEP sets rules for that"},
	{" DBSIZE ", "INFO store counts the events"},
	{" SAVE BGSAVE LASTSAVE ", "'sierradb backup' copies a running database"},
	{" CONFIG ", "settings are in the server's configuration file and flags"},
	{" MONITOR ", "CLIENT LIST and SLOWLOG say what clients are doing"},
	{" ACL ", "users are in the file auth.users, and CLIENT INFO says who you are"},
	{" SHUTDOWN ", "SIGTERM stops the server"},
	{" EVAL EVALSHA FCALL SCRIPT FUNCTION ",
		"there are no scripts; EXPECTED_VERSION makes an append depend on what was read"},
}

// habitOf returns what to use in place of a command of Redis, "" for any other name.
func habitOf(name []byte) string {
	word := " " + strings.ToUpper(string(name)) + " "
	for _, h := range redisHabits {
		if len(word) > 2 && strings.Contains(h.names, word) {
			return h.instead
		}
	}
	return ""
}

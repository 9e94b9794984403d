-- Replaces the grant of one party if it has not changed; see core/backing.py.
-- KEYS[1]: the grant. ARGV: a grant without a holder, the expected value, and the new grant or an empty string.
-- The value starts with the server's run ID. A grant from before a restart or from another server may be outdated,
-- because persistence and replication lose the latest writes, so it is discarded.
local server = string.match(redis.call('INFO', 'server'), 'run_id:(%x+)') .. ' '
local held = redis.pcall('GET', KEYS[1])
if type(held) ~= 'string' or string.sub(held, 1, #server) ~= server then
  redis.call('SET', KEYS[1], server .. ARGV[1])
elseif held == ARGV[2] and ARGV[3] ~= '' then
  redis.call('SET', KEYS[1], server .. ARGV[3])
end
return 0

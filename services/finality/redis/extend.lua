-- Updates the read model of one partition, but only if the stored mark matches the expected one (compare-and-set).
-- KEYS[1]: the hash of jobs. Its field `mark` is the log position that it reflects, and `dropped` counts evicted jobs.
-- ARGV: expected mark, new mark, clear first (1 or 0), jobs to keep, then for each row: job, places, word.
-- A row is stored as `places` (comma-separated log offsets, or + if there are too many) followed by `word`, a JSON list
-- that begins with the index of the job's entry, its phase and its outcome.
local stands = redis.pcall('HGET', KEYS[1], 'mark')
if type(stands) ~= 'string' then
  stands = ''
end
if stands ~= ARGV[1] then
  return 0
end
if ARGV[3] == '1' then
  redis.call('UNLINK', KEYS[1])
end

for at = 5, #ARGV, 3 do
  local job, places, word = ARGV[at], ARGV[at + 1], ARGV[at + 2]
  local old = redis.call('HGET', KEYS[1], job)
  if old then
    local bracket = string.find(old, '[', 1, true)
    local before = string.sub(old, 1, bracket - 1)
    places = before == '+' and before or before .. ',' .. places
    word = word == '' and string.sub(old, bracket) or word
  end
  if word ~= '' then
    redis.call('HSET', KEYS[1], job, (#places > 100 and '+' or places) .. word)
  end
end
redis.call('HSET', KEYS[1], 'mark', ARGV[2])

-- Over the limit, sample random jobs and evict the finished ones with the oldest entries. Open jobs are never evicted.
local over = redis.call('HLEN', KEYS[1]) - tonumber(ARGV[4]) - 2
while over > 0 do
  local drawn = redis.call('HRANDFIELD', KEYS[1], 64, 'WITHVALUES')
  local finished = {}
  for at = 1, #drawn, 2 do
    local index, outcome = string.match(drawn[at + 1], '^[%d,+]+%[(%d+),"[^"]*","([^"]*)"')
    if index and outcome ~= '' then
      table.insert(finished, {tonumber(index), drawn[at]})
    end
  end
  table.sort(finished, function(one, other) return one[1] < other[1] end)
  local leaving = math.min(over, math.ceil(#finished / 4))
  if leaving == 0 then
    break
  end
  for place = 1, leaving do
    redis.call('HDEL', KEYS[1], finished[place][2])
  end
  redis.call('HINCRBY', KEYS[1], 'dropped', leaving)
  over = over - leaving
end
return 1

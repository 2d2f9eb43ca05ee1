#!lua name=loads
-- The functions of the loads. Benchmarks/pipeline-load/valkey.c has their other commands.

-- Returns 1 for a booked payment, 0 for a repetition, -1 if the payer has too little money, and -2
-- if another payment has the ID.
redis.register_function('pay', function(keys, arguments)
    local transfer, payer, payee, payer_entries, payee_entries = unpack(keys)
    local cents, entry = unpack(arguments)
    local digest = redis.sha1hex(entry)
    local known = redis.call('SET', transfer, digest, 'NX', 'GET')
    if known then return known == digest and 0 or -2 end
    if redis.call('DECRBY', payer, cents) < 0 then
        redis.call('INCRBY', payer, cents)
        redis.call('DEL', transfer)
        return -1
    end
    redis.call('INCRBY', payee, cents)
    redis.call('RPUSH', payer_entries, entry)
    redis.call('RPUSH', payee_entries, entry)
    return 1
end)

local function account(number) return string.format('%016d', number) end

-- Opens the accounts from `low` to below `high`, each with `rounds` earlier payments.
redis.register_function('open_accounts', function(_, arguments)
    local low, high, rounds, opening, entry_bytes = unpack(arguments)
    local entry = string.rep('x', entry_bytes)
    for number = tonumber(low), high - 1 do
        redis.call('SET', 'balance:' .. account(number), opening)
        for round = 1, tonumber(rounds) do
            local digest = redis.sha1hex(number .. ' ' .. round)
            redis.call('SET', 'transfer:' .. string.sub(digest, 1, 32), digest)
            redis.call('RPUSH', 'entry:' .. account(number), entry, entry)
        end
    end
    return 0
end)

-- For the accounts from `low` to below `high`, returns the change of their sum since the opening,
-- the number of changed balances, the number of entries, and the number of their keys.
redis.register_function('add_up', function(_, arguments)
    local low, high, opening = unpack(arguments)
    local change, changed, entries, keys = 0, 0, 0, 0
    for number = tonumber(low), high - 1 do
        local difference = redis.call('GET', 'balance:' .. account(number)) - opening
        local length = redis.call('LLEN', 'entry:' .. account(number))
        change = change + difference
        changed = changed + (difference ~= 0 and 1 or 0)
        entries = entries + length
        keys = keys + (length > 0 and 2 or 1)
    end
    return {change, changed, entries, keys}
end)

-- Returns the sum of the accounts of transfers, and the number of those that are not 0.
redis.register_function('add_up_transfers', function()
    local sum, changed = 0, 0
    for _, key in ipairs(redis.call('KEYS', string.rep('[0-9a-f]', 16))) do
        local balance = tonumber(redis.call('GET', key))
        sum = sum + balance
        changed = changed + (balance ~= 0 and 1 or 0)
    end
    return {sum, changed}
end)

-- The tables and functions of the loads. Benchmarks/pipeline-load/postgres.c has their statements.

-- The free space in each page lets an update leave the index alone.
create table items (key text primary key, value text, version int4 not null default 0)
    with (fillfactor = 70);
-- The values are random, so an attempt to compress them would be wasted.
alter table items alter value set storage external;
create table accounts (key text primary key, balance int8) with (fillfactor = 70);

create table jobs (
    id int8 generated always as identity (cache 1000) primary key,
    due timestamptz not null default now(),
    attempts int4 not null default 0,
    message text not null
) with (fillfactor = 50, vacuum_truncate = off);

create table balances (account int8 primary key, cents int8 not null) with (fillfactor = 70);
create table transfers (id uuid primary key, request bytea not null);
-- A payment holds the locks of its accounts, so the numbers of a statement have the commits' order.
create table entries (
    account int8,
    number int8 generated always as identity,
    id uuid not null,
    payer int8 not null,
    payee int8 not null,
    cents int8 not null,
    text text not null,
    primary key (account, number)
);

-- Returns 1 for a booked payment, 0 for a repetition, -1 if the payer has too little money, and -2
-- if another payment has the ID. An exception would end the other payments of the batch, too.
create function pay(payment uuid, payer int8, payee int8, amount int8, reference text)
returns int4 language plpgsql as $$
declare
    digest bytea := sha256(int8send(payer) || int8send(payee) || int8send(amount)
                           || textsend(reference));
begin
    insert into transfers values (payment, digest) on conflict do nothing;
    if not found then
        return (select case when request = digest then 0 else -2 end
                from transfers where id = payment);
    end if;
    update balances set cents = cents - amount where account = payer and cents >= amount;
    if not found then
        delete from transfers where id = payment;
        return -1;
    end if;
    update balances set cents = cents + amount where account = payee;
    insert into entries (account, id, payer, payee, cents, text)
    values (payer, payment, payer, payee, amount, reference),
           (payee, payment, payer, payee, amount, reference);
    return 1;
end $$;

-- Opens the accounts from `low` to below `high`, each with `rounds` earlier payments.
-- As in `tenon bench`, the records arrive in the order of their keys.
create procedure open_accounts(low int8, high int8, total int8, rounds int4, opening int8,
                               text_bytes int4) language sql as $$
    insert into balances select a, opening from generate_series(low, high - 1) a;
    insert into transfers
    select (lpad(to_hex(div(p * 2::numeric ^ 60, total * rounds)::int8), 15, '0')
            || left(md5(p::text), 17))::uuid, sha256(int8send(p))
    from generate_series(low * rounds, high * rounds - 1) p;
    insert into entries (account, id, payer, payee, cents, text)
    select e / (2 * rounds), md5(e::text)::uuid, e / (2 * rounds), e % total, 1,
           rpad('', text_bytes, md5(e::text))
    from generate_series(2 * low * rounds, 2 * high * rounds - 1) e;
$$;

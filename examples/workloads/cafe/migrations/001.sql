create table if not exists orders (id int primary key);
create table if not exists migrations (version int primary key);
insert into migrations values (1) on conflict do nothing;
